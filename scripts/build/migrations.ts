import { readdirSync, readFileSync } from 'node:fs'
import type { Plugin } from 'rolldown'

/** Puts the text of the migrations into the code, because a bundled application has no folder `sql`. */
export const migrations: Plugin = {
  name: 'migrations',
  load(id: string): string | undefined {
    if (!id.endsWith('/postgres/schema/shipped.ts')) return undefined
    const names = readdirSync('sql/postgres').filter((name) => name.endsWith('.sql'))
    const texts = names.map((name) => [name, readFileSync(`sql/postgres/${name}`, 'utf8')])
    return `export const SHIPPED = ${JSON.stringify(Object.fromEntries(texts))}`
  },
}
