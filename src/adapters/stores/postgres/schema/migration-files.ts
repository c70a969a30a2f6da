/**
 * The migration and index files of this release, by name. `scripts/build/migrations.ts` puts their text here, so that a bundle of an
 * application has them; run from sources, they are read from `sql/postgres`.
 */
import { readdirSync, readFileSync } from 'node:fs'

function filesIn(path: string): Record<string, string> {
  const folder = new URL(`../../../../../sql/${path}/`, import.meta.url)
  return Object.fromEntries(
    readdirSync(folder)
      .filter((name) => name.endsWith('.sql'))
      .map((name) => [name, readFileSync(new URL(name, folder), 'utf8')]),
  )
}

export const MIGRATIONS: Readonly<Record<string, string>> = filesIn('postgres')
export const INDEXES: Readonly<Record<string, string>> = filesIn('postgres/indexes')
