import { createRequire } from 'node:module'

const { version } = createRequire(import.meta.url)('pg/package.json') as { readonly version: string }

/** Leaves these cases out of the run on pg 8.11, whose driver lacks the behaviour that they need. */
export function afterOldestPg<const Case>(...cases: readonly Case[]): readonly Case[] {
  return version.startsWith('8.11.') ? [] : cases
}
