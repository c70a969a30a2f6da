/** A handler that books the seat named by its key, and refunds if that seat is taken. */

import type pg from 'pg'
import type { LiveOp } from '../../../src/index.ts'
import { readsKey } from '../reads-key.ts'

export const SEATS = 'create table seats (id text primary key)'

export async function bookOrRefund(op: LiveOp<pg.PoolClient>, refund: () => unknown): Promise<string> {
  try {
    await op.transaction('seat', async ({ tx }) => void (await tx.query('insert into seats values ($1)', [op.key])))
    return 'booked'
  } catch (error) {
    if ((error as pg.DatabaseError).code !== '23505') throw error
    await op.effect('refund', { request: {}, delivery: 'keyed', call: readsKey(refund) })
    return 'refunded'
  }
}
