/** A folder with packages from npm and a copy of the built package, for hosts that bundle an application. */
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fromNpm } from '../../scripts/versions/install.ts'

/** The packages are installed at the first use, and stay in the cache. */
export async function withPackage(dependencies: Readonly<Record<string, string>>): Promise<string> {
  const { folder } = await fromNpm(dependencies)
  const copy = join(folder, 'node_modules/effectively-once')
  rmSync(copy, { recursive: true, force: true })
  for (const part of ['package.json', 'dist']) cpSync(part, join(copy, part), { recursive: true })
  return folder
}
