/** Makes one document of every kind in MongoDB, for ./mongodb.heavy.test.ts. */
import type { Db } from 'mongodb'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { Holding } from '../../src/adapters/stores/documents/waiting-and-quarantine.ts'
import { MongoDatabase } from '../../src/adapters/stores/mongodb/connection/call-runner.ts'
import type { DriverDb } from '../../src/adapters/stores/mongodb/driver-types.ts'
import { MongoHolding } from '../../src/adapters/stores/mongodb/inbox/waiting-and-quarantine.ts'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import type { InboxMark } from '../../src/contracts/store/inbox/inbox-store.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { createOnce, found, type LiveOnce, type LiveOp, notApplied } from '../../src/index.ts'
import { markOf, OPTIONS, quarantineOf, waitingOf } from '../../tools/conformance/store/inbox-setup.ts'
import { invalid, present, refusal } from '../../tools/conformance/store/outbox-setup.ts'
import { ANN, unknownOrder } from '../admin/orders.ts'
import { drained, post } from '../support/scenes/encrypted-shop.ts'

export const VALUE = { text: 'null \u0000, $é', cents: 1.5 }
export const TOPICS = ['published', 'parked', 'quarantined', 'redriven', 'discarded', 'pending'] as const
export const ENTRIES = ['quarantined', 'redriven', 'discarded', 'in pieces'] as const

const uuid = (number: number) => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`
export const eventId = (topic: (typeof TOPICS)[number]): string => uuid(TOPICS.indexOf(topic))
export const mark = (messageId: 'applied' | 'waiting' | (typeof ENTRIES)[number]): InboxMark =>
  markOf('a', { id: uuid(['applied', 'waiting', ...ENTRIES].indexOf(messageId)), messageId })
export const named = (key: string): { scope: string; key: string; payload: null } => ({
  scope: 'orders',
  key,
  payload: null,
})

export const YEARLY = { cron: '0 9 1 1 *', timeZone: 'Europe/Prague', payload: 'a report' }

export const connectionTo = (db: Db): MongoDatabase =>
  new MongoDatabase(
    () => db as unknown as DriverDb,
    60_000,
    async () => {},
  )

export interface App {
  readonly db: Db
  readonly store: Store<unknown>
  readonly once: LiveOnce<unknown>
}

export function appOn(db: Db): App {
  const store = mongodb(db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>
  return { db, store, once: createOnce({ store, quiet: true }) }
}

export const request = ({ once }: App, handler: () => Response): Promise<Response> =>
  idempotency(once, { scope: () => 'orders', operation: 'POST /payments' }, handler)(post('request', VALUE))

export async function inSteps(op: LiveOp<unknown>, work: () => typeof VALUE): Promise<unknown> {
  return [
    await op.memo('token', work),
    await op.transaction('reserve', work),
    await op.effect('charge', { request: VALUE, delivery: 'keyed', call: work }),
  ]
}

export async function writeSamples(db: Db): Promise<void> {
  const app = appOn(db)
  await operations(app)
  await tenants(app)
  await acts(app)
  await events(app)
  await deliveries(app)
  await app.once.chunk({ scope: 'orders', name: 'export' }, () => VALUE)
  await app.store.routes?.add('identity', 'POST /payments')
  await app.store.references?.secret()
  await createOnce({ store: app.store, quiet: true }).admin.pause({ kind: 'paused' }, ANN)
}

async function operations(app: App): Promise<void> {
  const { once } = app
  await once.transaction(named('finished'), () => VALUE)
  await once.transaction(named('erased'), () => VALUE)
  await once.admin.erase({ scope: 'orders', key: 'erased' }, ANN)
  await request(app, () => Response.json(VALUE, { status: 201 }))
  await once
    .run(named('in steps'), (op) => inSteps(op, () => VALUE).then(() => Promise.reject(new RangeError('no'))))
    .catch(() => {})
  const kind = once.define('index', { handler: () => null })
  await kind.start({ ...named('latest'), payload: 1 }, { whenExists: 'latest' })
  await drained(once.worker({ kinds: [kind] }))
  await kind.start({ ...named('latest'), payload: VALUE }, { whenExists: 'latest' })
}

async function tenants({ once }: App): Promise<void> {
  const sync = once.define('sync', { scope: () => 'acme', limit: { perScope: { perHour: 1 } }, handler: () => null })
  await sync.setLimit('acme', { concurrency: 2, perHour: 2 })
  await sync.add(null)
  await drained(once.worker({ kinds: [sync] }))
  await once.define('report', { handler: (_op, _payload: string) => null }).schedule('yearly', YEARLY)
}

async function acts({ once }: App): Promise<void> {
  const { admin } = once
  await admin.resolve((await unknownOrder(once, 'provisional')).whole, found(VALUE), ANN)
  await admin.resolve((await unknownOrder(once, 'proven')).call, found(VALUE), ANN)
  await admin.finish({ id: (await unknownOrder(once, 'handed over')).id }, { job: 'order', payload: VALUE }, ANN)
  await once.run(named('redriven'), () => Promise.reject(new RangeError('no')), { failuresMax: 1 }).catch(() => {})
  await admin.redrive({ scope: 'orders', key: 'redriven' }, ANN)
  for (const key of ['unaccounted', 'accounted']) {
    const { whole, providerKey } = await unknownOrder(once, key)
    await admin.resolve({ ...whole, final: true }, notApplied(), ANN)
    await admin.resolve({ providerKey }, found(1), ANN)
    if (key === 'accounted') await admin.accountFor({ providerKey }, ANN)
  }
}

async function events({ once, store }: App): Promise<void> {
  await once.transaction(named('events'), async ({ outbox }) => {
    for (const topic of TOPICS) await outbox.add({ id: eventId(topic), topic, orderingKey: topic, payload: VALUE })
  })
  const { outbox } = store
  const acquired = await outbox.acquire(0, uuid(0), 60_000)
  const lease = present(acquired.kind === 'acquired' ? acquired.lease : undefined)
  const [published = 0, parked = 0, ...others] = (await outbox.read(0, [], 5, 1_000_000)).rows.map(({ seq }) => seq)
  await outbox.settle(lease, 60_000, [published], { history: true, progress: true })
  await outbox.park(lease, 60_000, [refusal(parked)])
  await outbox.quarantine(
    lease,
    60_000,
    others.map((seq) => invalid(seq)),
  )
  await outbox.release(lease)
  await once.admin.redriveMessages({ outbox: [eventId('redriven')] }, ANN)
  await once.admin.discardMessages({ outbox: [eventId('discarded')] }, ANN)
}

async function deliveries({ db, once, store: { inbox } }: App): Promise<void> {
  const applying = await inbox.openGuarded([{ mark: mark('applied') }], OPTIONS)
  await applying.ask()
  await applying.ifNewer('billing', 'order-1', 2n ** 60n)
  applying.keepResults(new Map([[mark('applied').id, 'a result']]))
  await applying.commit(undefined, [])
  await inbox.wait([waitingOf(mark('waiting'))])
  await inbox.quarantine(ENTRIES.slice(0, -1).map((name) => quarantineOf(mark(name))))
  // With the real limit, a body in pieces would have 8 MB.
  const documents = new MongoHolding(connectionTo(db))
  await new Holding(Object.assign(documents, { bodyBytesMax: 3 }), async () => 'new').quarantine([
    quarantineOf(mark('in pieces')),
  ])
  const [, redriven = '', discarded = ''] = (await inbox.listQuarantine({ limit: 4 })).map(({ id }) => id)
  await once.admin.redriveMessages({ inbox: [redriven] }, ANN)
  await once.admin.discardMessages({ inbox: [discarded] }, ANN)
}
