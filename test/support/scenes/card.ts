/**
 * A payment that puts a card number into everything that an operation can store, and a search for that number.
 */

import type pg from 'pg'
import type { CallContext, LiveOp } from '../../../src/index.ts'
import { readsKey } from '../reads-key.ts'

export const CARD = '4111111111111111'

export const keyOf = (fill: number): Uint8Array => new Uint8Array(32).fill(fill)

interface Sent {
  readonly card: string
}

/** One step of each type. `call` stands for the provider. */
export async function pay(
  op: LiveOp<pg.PoolClient>,
  card: string,
  call: (request: Sent, context: CallContext) => unknown,
): Promise<readonly unknown[]> {
  const memo = await op.memo('tokenize', () => ({ card }))
  const row = await op.transaction(
    'reserve',
    async ({ tx }) => (await tx.query('select $1::text as card', [card])).rows,
  )
  const charged = await op.effect('charge', {
    request: { card },
    delivery: 'keyed',
    patienceMs: 0,
    call: readsKey(call),
  })
  return [memo, row, charged]
}

/** The package's tables that contain the card number, as text or as bytes. */
export async function leaks(db: pg.Pool): Promise<readonly string[]> {
  const { rows: tables } = await db.query<{ name: string }>(
    `select format('%I.%I', schemaname, tablename) as name from pg_tables where schemaname = 'effectively_once'`,
  )
  const found = await Promise.all(
    tables.map(async ({ name }) => {
      const forms = [CARD, Buffer.from(CARD).toString('hex')].map((form) => `%${form}%`)
      const { rows } = await db.query(`select from ${name} t where t::text like any($1)`, [forms])
      return rows.length > 0 ? [name] : []
    }),
  )
  return found.flat()
}
