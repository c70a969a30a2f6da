/** Writes the files of a new embedded database to the tar file that the argument names. */
import { renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'

interface Vendor {
  readonly PGlite: new () => {
    readonly waitReady: Promise<void>
    dumpDataDir(compression: 'none'): Promise<Blob>
    close(): Promise<void>
  }
}

const [file = ''] = process.argv.slice(2)
const { PGlite } = createRequire(import.meta.url)('@electric-sql/pglite') as Vendor
const database = new PGlite()
// A dump that is asked for during the start never ends.
await database.waitReady
const tar = await database.dumpDataDir('none')
// The other worker must not find half a file.
writeFileSync(`${file}.${process.pid}`, Buffer.from(await tar.arrayBuffer()))
renameSync(`${file}.${process.pid}`, file)
await database.close()
