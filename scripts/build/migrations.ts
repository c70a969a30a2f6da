import { readdirSync, readFileSync } from 'node:fs'
import type { Plugin } from 'rolldown'

/** Puts the text of the migrations and indexes into the code, because a bundled application has no folder `sql`. */
export const migrations: Plugin = {
  name: 'migrations',
  load(id: string): string | undefined {
    if (!id.endsWith('/postgres/schema/shipped.ts')) return undefined
    return `export const SHIPPED = ${filesIn('sql/postgres')}\nexport const INDEXES = ${filesIn('sql/postgres/indexes')}`
  },
}

function filesIn(folder: string): string {
  const names = readdirSync(folder).filter((name) => name.endsWith('.sql'))
  return JSON.stringify(Object.fromEntries(names.map((name) => [name, readFileSync(`${folder}/${name}`, 'utf8')])))
}
