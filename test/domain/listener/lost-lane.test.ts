/** A relay stores events for listeners only while it has their lane, on the server that it read them from. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { InboxStore } from '../../../src/contracts/store/inbox/inbox-store.ts'
import type { LaneLease } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { createOnce } from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { markOf, waitingOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { scene, writes } from './scene.ts'

const { pool, seen } = await scene()
const store = postgres(pool)
const LANES = 'effectively_once.outbox_lane'

test.for<readonly [string, Partial<LaneLease>, string?]>([
  ['another server', { server: '1' }],
  ['another fence', { fence: 0 }],
  ['another owner', { owner: randomUUID() }],
  ['no time left', {}, `update ${LANES} set lease_until = now()`],
])('nothing is stored under a lease with %s, and a waiting twin does not confirm it', async ([, change, sql]) => {
  await store.outbox.lanes()
  await pool.query(`insert into ${LANES} (lane) values (0) on conflict do nothing`)
  const { lease } = (await store.outbox.acquire(0, randomUUID(), 60_000)) as { lease: LaneLease }
  onTestFinished(async () => void (await store.outbox.release(lease)))
  const twin = waitingOf(markOf())
  expect(await store.inbox.wait([twin], lease)).toEqual(['waiting'])
  if (sql !== undefined) await pool.query(sql)

  for (const rows of [[twin], [waitingOf(markOf())]]) {
    await expect(store.inbox.wait(rows, { ...lease, ...change })).rejects.toMatchObject({ code: 'LEASE_LOST' })
  }
  expect(await store.inbox.listWaiting({ limit: 9 })).toHaveLength(1)
})

test.for([
  { relay: 'once.listen', encryption: undefined },
  { relay: 'once.listen', encryption: { current: 'a', keys: { a: Buffer.alloc(32, 7) } } },
  { relay: 'once.relay', encryption: undefined },
])('after $relay has lost its lane, listeners get the events that the outbox has', async ({ relay, encryption }) => {
  let isLost = false
  const wait: InboxStore<unknown>['wait'] = async (rows, lease) => {
    if (!isLost && rows.length > 0) {
      isLost = true
      await pool.query(`
        delete from effectively_once.outbox where ordering_key = 'lost';
        update ${LANES} set fence = fence + 1, owner = null, lease_until = null`)
    }
    return await store.inbox.wait(rows, lease)
  }
  const inbox = withOverrides(store.inbox, { wait })
  const once = createOnce({ store: withOverrides(store, { inbox }), encryption, quiet: true })
  onTestFinished(() => once.close())
  const broker = memoryBroker()
  const listeners = { stock: { topics: ['placed'], handle: writes('stock') } }
  const listen = () => once.listen(listeners, { broker, brokerTopics: [] })
  await (await listen()).stop()
  await once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ outbox }) =>
    outbox.add(['kept', 'lost', 'kept'].map((orderingKey, payload) => ({ topic: 'placed', orderingKey, payload }))),
  )
  if (relay === 'once.relay') await once.relay({ broker }).start()
  else await listen()
  await eventually('the outbox is empty', async () => (await store.outbox.pending()).oldestMs === null)

  await (await listen()).drain()
  expect(await seen('stock')).toEqual([0, 2])
})
