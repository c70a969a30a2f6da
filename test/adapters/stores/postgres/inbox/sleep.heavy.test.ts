/** Writers, claims and deletes race on a few keys. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import type { WaitingClaim } from '../../../../../src/contracts/store/inbox/inbox-store.ts'
import { CONSUMER, deliveryOf, markOf, waitingOf } from '../../../../../tools/conformance/store/inbox-setup.ts'
import { migratedDatabase } from '../../../../support/database.ts'

const TABLE = 'effectively_once.inbox_waiting'
const KEYS = ['a', 'b', 'c']
const ROWS = 200

const ORPHANS = `select id from ${TABLE} sleeper where due_at <= 'epoch'
  and not exists (select from ${TABLE} waker where waker.wakes = sleeper.id and waker.seq < sleeper.seq)`

test('every sleeping row has a waker at every moment, and every key ends in order', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(async () => {
    await pool.end()
    await database.drop()
  })
  const { inbox } = postgres(pool)
  const ids = KEYS.map(() => Array.from({ length: ROWS }, () => randomUUID()))
  const ended: string[] = []
  let claims = 0
  let isWriting = true

  async function write(orderingKey: string, index: number): Promise<void> {
    const parts = { delivery: deliveryOf({ orderingKey }), reason: 'behind', attempts: 0 } as const
    const rows = (ids[index] ?? []).map((id) => waitingOf(markOf('a', { id }), parts))
    for (let turn = 0; rows.length > 0; turn += 1) await inbox.wait(rows.splice(0, 1 + (turn % (index + 1))))
  }
  async function settle(claim: WaitingClaim): Promise<void> {
    claims += 1
    if (claims % 5 === 0) return void (await inbox.postpone(claim, { reason: 'failed', dueInMs: 0 }))
    ended.push(claim.id)
    await (claims % 7 === 0 ? inbox.quarantineClaimed(claim, { reason: 'refused' }) : inbox.discard(claim))
  }
  async function work(): Promise<number> {
    const options = { consumer: CONSUMER, owner: randomUUID(), limit: 2, leaseMs: 3_600_000, except: [] }
    const { claimed } = await inbox.claimDue({ ...options, headsOnly: true })
    await Promise.all(claimed.map(({ claim }) => settle(claim)))
    return claimed.length
  }
  const others = [work, work, work, async () => expect((await pool.query(ORPHANS)).rows).toEqual([])].map(
    async (step) => {
      for (let turn = 0; isWriting || turn < ROWS / 2; turn += 1) await step()
    },
  )
  const writing = Promise.all(KEYS.map(write)).finally(() => {
    isWriting = false
  })
  await Promise.all([writing, ...others])
  while ((await work()) > 0);
  expect(ids.map((own) => ended.filter((id) => own.some((one) => one === id)))).toEqual(ids)
})
