import type { Plugin } from 'rolldown'
import * as shipped from '../../src/adapters/stores/postgres/schema/migration-files.ts'

/** Puts the text of the migrations, functions and indexes into the code, because a bundled application has no folder `sql`. */
export const migrations: Plugin = {
  name: 'migrations',
  load(id: string): string | undefined {
    if (!id.endsWith('/postgres/schema/migration-files.ts')) return undefined
    return Object.entries(shipped)
      .map(([name, files]) => `export const ${name} = ${JSON.stringify(files)}`)
      .join('\n')
  },
}
