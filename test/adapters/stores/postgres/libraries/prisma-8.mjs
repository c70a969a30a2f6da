/** Prisma 8 behind the interface of ./library.ts. */
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder'
import postgres from '@prisma/orm-postgres/runtime'

const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: { written: model('written', { fields: { name: field.column(type.String()).id() } }) },
  }),
)

/** A raw query of Prisma must declare its columns, so each row comes as one JSON text. */
async function rowsOf(query, on) {
  if (query.includes('savepoint')) return [await on.execute(on.raw.sql([query]).affectedCount().build())]
  const inJson = on.raw.sql([`with answers as (${query}) select row_to_json(answers)::text as json from answers`])
  const rows = await on.query(inJson.returnsRow({ json: 'pg/text@1' }).build())
  return rows.map(({ json }) => JSON.parse(json))
}

export function openPrisma8(pool) {
  const db = postgres({ contract, pg: pool })
  return {
    db,
    insert: (name, on = db) => on.orm.public.written.create({ name }),
    rows: (query, on = db) => rowsOf(query, on),
    transaction: (work, on = db) => on.transaction(work),
    serializable: (work) => db.transaction(work, { isolationLevel: 'Serializable' }),
    close: () => db.close(),
  }
}
