/** MikroORM has a file of its own, because `npm run test:versions` runs it again with version 6, which is built on Knex. */
import { afterAll, describe, expect, test } from 'vitest'
import { inTransactionCases } from './in-transaction.cases.ts'
import { lateCases } from './late.cases.ts'
import type { Library } from './library.ts'
import { onPoolCases } from './on-pool.cases.ts'
import { failed, pool, run, url, written } from './stage.ts'

const file = './mikro-orm.mjs'
const { openMikroOrm, schemaUpdate } = (await import(file)) as {
  openMikroOrm(this: void, on: typeof pool, url: string, options?: { readonly reconnects: boolean }): Promise<Library>
  schemaUpdate(this: void, url: string, schemaGenerator: object): Promise<string>
}

describe('MikroORM', async () => {
  const library = await openMikroOrm(pool, url)
  afterAll(() => library.close?.())
  onPoolCases(library)
  lateCases(library)
  inTransactionCases(library, 'MikroORM')
})

test('joinPool joins the connections that MikroORM has opened before', async () => {
  const library = await openMikroOrm(pool, url, { reconnects: false })
  await expect(run(() => library.insert('lost').then(() => Promise.reject(failed)))).rejects.toBe(failed)
  await library.close?.()
  expect(await written()).toEqual([])
})

test('the schema update of MikroORM drops our tables, unless it has the setting of the guide', async () => {
  expect(await schemaUpdate(url, {})).toMatch(/drop table .*effectively_once/)
  expect(await schemaUpdate(url, { ignoreSchema: ['effectively_once'] })).not.toContain('effectively_once')
})
