/**
 * The migration files of this release, by name. `scripts/build/migrations.ts` puts their text here, so that a bundle of an application
 * has them; run from sources, they are read from `sql/postgres`.
 */
import { readdirSync, readFileSync } from 'node:fs'

const folder = new URL('../../../../../sql/postgres/', import.meta.url)

export const SHIPPED: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(folder)
    .filter((name) => name.endsWith('.sql'))
    .map((name) => [name, readFileSync(new URL(name, folder), 'utf8')]),
)
