/** Operators' acts on messages whose rows another transaction has locked, as a frozen COMMIT does. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { markOf, quarantineOf } from '../../../../tools/conformance/store/inbox-setup.ts'
import { tcpProxy } from '../../../../tools/services/tcp-proxy.ts'
import { migratedDatabase } from '../../../support/database.ts'

const ACT = { actor: 'ann', reason: 'ticket 4711' }

test('I16: an act on messages that cannot be done now is reported as busy, and is not done later either', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max: 8 })
  const store = postgres(pool)
  const once = createOnce({ store })
  const holder = await pool.connect()
  try {
    await store.inbox.quarantine([quarantineOf(markOf())])
    let id = ''
    await once.transaction({ scope: 'test', key: 'a', payload: null }, async ({ outbox }) => {
      id = await outbox.add({ topic: 'order.created.v1', payload: {} })
    })
    for (const { lane } of await store.outbox.lanes()) {
      const acquired = await store.outbox.acquire(lane, randomUUID(), 30_000)
      if (acquired.kind !== 'acquired') throw new Error(acquired.kind)
      const { rows } = await store.outbox.read(lane, [], 10, 1_000_000)
      const refused = rows.map(({ seq }) => ({ seq, reason: 'invalid' as const, error: 'no', stopsKey: false }))
      await store.outbox.quarantine(acquired.lease, 30_000, refused)
    }
    const before = await once.admin.quarantined()
    const [outbox, inbox] = [before.outbox.map((row) => row.id), before.inbox.map((entry) => entry.id)]
    expect(outbox).toEqual([id])

    await holder.query('begin')
    await holder.query('select from effectively_once.outbox_quarantine for update')
    await holder.query('select from effectively_once.inbox_quarantine for update')
    const busy = (ids: readonly string[]) => ids.map((name) => ({ id: name, answer: 'busy' }))
    const answers = await Promise.all([
      once.admin.discardMessages({ outbox }, ACT),
      once.admin.redriveMessages({ outbox }, ACT),
      once.admin.discardMessages({ inbox }, ACT),
      once.admin.redriveMessages({ inbox }, ACT),
    ])
    expect(answers).toEqual([busy(outbox), busy(outbox), busy(inbox), busy(inbox)])
    await holder.query('commit')

    expect(await once.admin.quarantined()).toEqual(before)
    expect((await holder.query('select from effectively_once.audit')).rowCount).toBe(0)
    expect(await once.admin.discardMessages({ outbox }, ACT)).toEqual([{ id, answer: 'discarded' }])
    expect(await once.admin.redriveMessages({ inbox }, ACT)).toMatchObject([{ answer: 'redriven' }])
    const { rows } = await holder.query('show lock_timeout')
    expect(rows, 'the limit ends with the act').toEqual([{ lock_timeout: '0' }])
  } finally {
    holder.release()
    await pool.end()
    await database.drop()
  }
})

test('I16: an act on messages whose answer is lost is reported as perhaps done, and may be done again', async () => {
  const database = await migratedDatabase()
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(database.url), max: 4 })
  const store = postgres(pool)
  const once = createOnce({ store })
  try {
    await store.inbox.quarantine([quarantineOf(markOf())])
    const inbox = (await once.admin.quarantined()).inbox.map((entry) => entry.id)
    const outbox = [randomUUID()]
    const lost = async (statement: string, act: () => Promise<unknown>) => {
      const fault = proxy.swallow(statement)
      await expect(act()).rejects.toMatchObject({ code: 'COMMIT_UNRESOLVED', retryable: true })
      fault.disarm()
    }
    await lost('outbox.discard', () => once.admin.discardMessages({ outbox }, ACT))
    await lost('outbox.redrive', () => once.admin.redriveMessages({ outbox }, ACT))
    await lost('inbox.discard_quarantined', () => once.admin.discardMessages({ inbox }, ACT))

    expect(await once.admin.discardMessages({ inbox }, ACT), 'the first one did it').toMatchObject([
      { answer: 'notFound' },
    ])
  } finally {
    await pool.end()
    await proxy.close()
    await database.drop()
  }
})
