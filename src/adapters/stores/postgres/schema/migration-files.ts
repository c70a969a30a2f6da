/**
 * The SQL that `migrate` runs in this release. `scripts/build/migrations.ts` puts the values of these exports here, so that a bundle
 * of an application has them; run from sources, they are read from the files.
 */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { REVISION } from './functions-revision.ts'

function filesIn(path: string, end = '.sql', recursive = false): Record<string, string> {
  const folder = new URL(`../../../../../${path}/`, import.meta.url)
  return Object.fromEntries(
    readdirSync(folder, { recursive, encoding: 'utf8' })
      .filter((name) => name.endsWith(end))
      .map((name) => [name, readFileSync(new URL(name, folder), 'utf8')]),
  )
}

/** Without the comments and empty lines between the bodies, and sorted by text: only what the database keeps changes the checksum. */
const definitions = Object.values(filesIn('src/adapters', '.functions.sql', true))
  .map((text) => text.replaceAll('\r\n', '\n').replaceAll(/((\$\w*\$)[\s\S]*?\2)|^(?:--.*)?\n/gm, '$1'))
  .sort()
  .join('')

export const MIGRATIONS: Readonly<Record<string, string>> = filesIn('sql/postgres')
export const INDEXES: Readonly<Record<string, string>> = filesIn('sql/postgres/indexes')
export const FUNCTIONS: { readonly revision: number; readonly checksum: string; readonly sql: string } = {
  revision: REVISION.revision,
  checksum: createHash('sha256').update(definitions).digest('hex'),
  sql: definitions,
}
