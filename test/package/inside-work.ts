/**
 * The class of every public function inside guarded work. ./inside-work.test.ts fails for a function that is missing here, and
 * docs/jobs/jobs.md has the table for users.
 */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { idempotency, operationStatus, webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { createLedger, ifNewer } from '../../src/adapters/ledger/index.ts'
import { processor } from '../../src/adapters/runners/bullmq/index.ts'
import { task } from '../../src/adapters/runners/graphile-worker/index.ts'
import { workHandler } from '../../src/adapters/runners/pg-boss/index.ts'
import { madeOrExisting, postgres } from '../../src/adapters/stores/postgres/index.ts'
import { github } from '../../src/adapters/webhooks/index.ts'
import {
  createOnce,
  createRelaySteps,
  currentOutbox,
  type Job,
  type LiveOnce,
  type LiveOp,
  notApplied,
  outside,
} from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { githubPost, SECRET } from '../support/http/signers.ts'

type Call = (tx: pg.PoolClient) => unknown

export type Class =
  /** Its statements or messages are part of the transaction. */
  | { readonly is: 'joins'; readonly call: Call }
  /** It sends nothing in the transaction, and succeeds. */
  | { readonly is: 'independent'; readonly call: Call; readonly because: string }
  /** It fails with NESTED_OPERATION, and the message has `name`. */
  | { readonly is: 'refused'; readonly call: Call; readonly name: string }

const joins = (call: Call): Class => ({ is: 'joins', call })
const independent =
  (because: string) =>
  (call: Call): Class => ({ is: 'independent', call, because })
const refused = (name: string, call: Call): Class => ({ is: 'refused', call, name })

const local = independent('it does not use the database')
const reads = independent('it reads committed data, and writes nothing')
const loop = independent('a loop belongs to the process, and outlives the request')
const act = independent('an act of an operator has its own audit entry, and a repeat changes nothing')
const tables = independent('tables belong to the deployment')

/** These exports compute a value or build an object. None has a database to write to when it is called. */
export const WITHOUT_DATABASE: Readonly<Record<string, string>> = {
  '.': `EffectRefused InvalidPayload OnceError canonicalJson createOnce createRelaySteps fingerprint found
    isOnceError notApplied providerKey rejected requestFingerprint stillUnknown unpaid unprocessable`,
  './postgres': 'guardedPool joinPool postgres uniqueViolation',
  './postgres-js': 'guardedSql poolOf postgresJs',
  './pglite': 'pglite',
  './mongodb': 'joinMongoose mongodb',
  './cosmos': 'cosmos',
  './ledger': 'createLedger transfer',
  './kafka': 'kafka kafkaTopic',
  './brokers': `Held Link asCloudEvents batchPublisher deliveryOf headerText headersOf pullSubscription reasonOf
    routeByTopic`,
  './rabbitmq': 'quorumQueue rabbitmq rabbitmqQueue topicExchange',
  './service-bus': 'serviceBus serviceBusQueue',
  './sqs': 'sns sqs sqsLambda sqsQueue',
  './client': `ClientError createOperation indexedDbStorage localStorageStorage memoryStorage pendingOperations
    resumeOperations retryAfterMs retryBudget`,
  './client/file': 'fileStorage',
  './webhooks': 'adyen custom github shopify signedPost slack standardWebhooks stripe svix twilio',
  './console': 'operatorConsole',
  './otel': 'openTelemetry',
  './prometheus': 'prometheus',
  './express': 'onceOf',
  './fastify': 'onceOf withIdempotency',
  './fastify/plugin': 'idempotencyPlugin',
  './koa': 'onceOf',
  './hono': 'onceOf stream streamSSE streamText',
  './nestjs': 'IdempotencyModule Idempotent OnceContext eventReceiver onceOf withIdempotency',
}

/** The guards of all frameworks are the same three classes of src/http, so those of `./fetch` stand for them. */
export const SAME_AS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ['node', 'express', 'fastify', 'koa', 'hono', 'nestjs'].flatMap((entryPoint) =>
      ['idempotency', 'operationStatus', 'webhook'].map((name) => [`./${entryPoint} ${name}`, `./fetch ${name}`]),
    ),
  ),
  'inbox.receiveSome': 'inbox.receiveAll',
  './nestjs idempotencyForDecorated': './fetch idempotency',
  './fetch gatewayWebhook': './fetch webhook',
  './postgres outside': '. outside',
  './mongodb outside': '. outside',
}

export const fresh = (): Job<null> => ({ scope: 'shop', key: randomUUID(), payload: null })

export interface PublicApi {
  readonly once: LiveOnce<pg.PoolClient>
  readonly classes: Readonly<Record<string, Class>>
  readonly objects: Readonly<Record<string, object>>
  readonly end: () => Promise<void>
}

/** Creates one of each public object on `pool`, and the classes of their functions. */
export async function publicApi(pool: pg.Pool): Promise<PublicApi> {
  const store = postgres(pool)
  const once = createOnce({ store, quiet: true })
  const { admin } = once
  const broker = memoryBroker()
  broker.queue('all', { topics: ['#'] })
  const kind = once.define('walk', { handler() {} })
  const refund = once.defineRefund('refund', { handler() {} })
  const paying = once.define('pay', { key: () => 'order', whenUnused: { paid: refund }, handler() {} })
  await paying.add(null)
  await paying.cancel('order')
  const limited = once.define('limited', { scope: () => 'acme', limit: { perScope: 1 }, handler() {} })
  const ledger = createLedger(pool)
  const steps = createRelaySteps(store.outbox)
  const make = {
    worker: () => once.worker({ kinds: [kind] }),
    relay: () => once.relay({ broker }),
    consumer: () => once.consumer({ name: 'walk', source: broker.source('all'), handle() {} }),
    inbox: () => once.inbox({ name: 'walk', handle() {} }),
    scheduler: () => once.schedule('walk', { kind, payload: null, everyMs: 3_600_000 }),
    listeners: () => once.listen({ walk: { topics: ['a'], handle() {} } }, { broker, brokerTopics: [] }),
  }
  type Looping = Exclude<keyof typeof make, 'inbox'>
  type Part = { start?(): unknown; drain?(): unknown; health?(): unknown; stop(): Promise<void> }
  const using = (name: Looping, member: keyof Part) =>
    loop(async () => {
      const part: Part = await make[name]()
      await part.start?.()
      if (member !== 'start') await part[member]?.()
      await part.stop()
    })
  const loops = (name: Looping, ...members: (keyof Part)[]) =>
    Object.fromEntries(members.map((member) => [`${name}.${member}`, using(name, member)]))

  const by = { actor: 'ann', reason: 'walk' }
  const missing = { scope: 'shop', key: 'missing' }
  const message = { topic: 'a', payload: 1 }
  const noLetters = { count: 0, take: async () => undefined, putBack: async () => {}, close: async () => {} }
  const withoutDead = Object.assign(memoryBroker(), { openDeadLetters: async () => noLetters })
  const entry = () => ({
    id: randomUUID(),
    movements: [1n, -1n].map((amount) => ({ account: `account ${amount}`, amount, currency: 'EUR' })),
  })
  const posted = async () => (await ledger.post(entry())).id
  const reversible = [await posted(), await posted()] as const
  const claim = async (tx: pg.PoolClient) => {
    const answer = await once.in(tx).claim(fresh())
    if (answer.kind !== 'claimed') throw new Error(answer.kind)
    return answer.claim
  }
  let ended = undefined as unknown as Awaited<ReturnType<typeof claim>>
  await once.transaction(fresh(), async ({ tx }) => void (ended = await claim(tx)))
  // The handler stays open until `close`, so that its steps can be called.
  let close = () => {}
  let running: Promise<unknown> | undefined
  const op = await new Promise<LiveOp<pg.PoolClient>>((resolve) => {
    running = once.run(fresh(), (given) => {
      resolve(given)
      return new Promise<void>((end) => {
        close = end
      })
    })
  })
  const runner = { scope: 'shop', key: () => randomUUID(), horizonMs: 0 }
  /** A guard answers 500, and passes the error to `onError`. */
  const throwing = (serve: (onError: (error: unknown) => void) => Promise<unknown>) =>
    new Promise((resolve, reject) => void serve(reject).then(resolve, reject))
  const post = (init: RequestInit) => new Request('http://shop.test/a', { method: 'POST', ...init })

  const classes: Record<string, Class> = {
    'kind.start': joins(() => kind.start(fresh())),
    'kind.startIn': joins((tx) => kind.startIn(tx, fresh())),
    'kind.startMany': joins(() => kind.startMany([fresh()])),
    'kind.outcomes': refused(`${kind.name}.outcomes`, () => kind.outcomes([])),
    'kind.status': refused(`${kind.name}.status`, () => kind.status(fresh())),
    'kind.follow': refused(`${kind.name}.follow`, () => Array.fromAsync(kind.follow(fresh()))),
    'kind.cancel': joins(() => kind.cancel(fresh())),
    'kind.setLimit': joins(() => limited.setLimit('acme', { perDay: 1 })),
    'kind.signal': joins(() => kind.signal(fresh(), 'paid', 1)),
    'kind.signalIn': joins((tx) => kind.signalIn(tx, fresh(), 'paid', 1)),
    'kind.send': joins(() => kind.send(fresh(), 'note', 1)),
    'kind.sendIn': joins((tx) => kind.sendIn(tx, fresh(), 'note', 1)),
    'kind.add': joins(() => refund.add({ id: randomUUID() })),
    'kind.job': local(() => paying.job(null)),
    'kind.deliver': joins(() => paying.deliver('order', 'paid', randomUUID())),
    'kind.deliverIn': joins((tx) => paying.deliverIn(tx, 'order', 'paid', randomUUID())),
    'kind.schedule': joins(() => kind.schedule(randomUUID(), { cron: '0 0 1 1 *', payload: null })),
    'kind.unschedule': joins(() => kind.unschedule('missing')),
    'kind.schedules': joins(() => kind.schedules()),
    'kind.reencryptSchedules': refused('walk.reencryptSchedules', () => kind.reencryptSchedules()),
    'kind.run': refused('walk.run', () => kind.run(fresh())),
    'once.transaction': refused('once.transaction', () => once.transaction(fresh(), () => 1)),
    'once.statement': refused('once.statement', () => once.statement(fresh(), { text: 'select 1' })),
    'once.run': refused('once.run', () => once.run(fresh(), () => 1)),
    'once.chunk': refused('once.chunk', () => once.chunk({ scope: 'shop', name: 'walk' }, () => 1)),
    'once.checkpoint': reads(() => once.checkpoint({ scope: 'shop', name: 'walk' })),
    'once.define': local(() => once.define('other', { handler() {} })),
    'once.defineRefund': local(() => once.defineRefund('other-refund', { handler() {} })),
    'once.in': local((tx) => once.in(tx)),
    'once.worker': local(make.worker),
    'once.relay': local(make.relay),
    'once.consumer': local(make.consumer),
    'once.inbox': local(make.inbox),
    'once.schedule': local(make.scheduler),
    'once.listen': using('listeners', 'start'),
    'once.work': loop(async () => (await createOnce({ store }).work()).stop()),
    'once.wake': loop(() => once.wake()),
    'once.stop': loop(() => createOnce({ store }).stop()),
    'once.close': loop(() => createOnce({ store }).close()),
    'once.health': reads(() => once.health()),
    'once.migrate': tables(() => once.migrate()),
    'once.subscribe': local(() => once.subscribe(() => {})()),
    'once.check': tables(() => once.check()),
    'op.transaction': refused('A step', () => op.transaction('a', () => 1)),
    'op.waitFor': refused('A step', () => op.waitFor('f', { timeoutMs: 1 })),
    'op.receive': refused('A step', () => op.receive('k', { timeoutMs: 1 })),
    'op.sleep': refused('A step', () => op.sleep('g', 1)),
    'op.waitUntil': refused('A step', () => op.waitUntil('i', () => 1, { timeoutMs: 1 })),
    'op.startChildren': refused('A step', () => op.startChildren('j', kind, [])),
    'op.sleepUntil': refused('A step', () => op.sleepUntil('h', new Date())),
    'op.memo': refused('A step', () => op.memo('b', () => 1)),
    'op.resource': refused('A step', () => op.resource('order/7')),
    'op.effect': refused('A step', () => op.effect('c', { request: 1, delivery: 'at-most-once', call: async () => 1 })),
    'op.onRejected': refused('A step', async () => op.onRejected('e', () => {})),
    'op.emit': refused('op.emit', async () => op.emit(1)),
    'op.downstreamKey': local(() => op.downstreamKey('d')),
    'in.claim': joins(claim),
    'in.succeed': joins(async (tx) => await once.in(tx).succeed(await claim(tx), 1)),
    'in.outbox.add': joins((tx) => once.in(tx).outbox.add(message)),
    'in.verifyCommit': reads((tx) => once.in(tx).verifyCommit(ended)),
    ...loops('worker', 'start', 'drain', 'health', 'stop'),
    ...loops('relay', 'start', 'drain', 'health', 'stop'),
    ...loops('consumer', 'start', 'drain', 'health', 'stop'),
    'consumer.depth': local(() => make.consumer().depth()),
    'inbox.receive': refused('inbox.receive', () => make.inbox().receive({ id: 'a', body: 1 })),
    'inbox.receiveAll': refused('inbox.receiveAll', () => make.inbox().receiveAll([])),
    'inbox.drain': refused('inbox.drain', () => make.inbox().drain()),
    ...loops('scheduler', 'start', 'stop'),
    ...loops('listeners', 'drain', 'health', 'stop'),
    'steps.claimBatch': loop(() => steps.claimBatch({ limit: 1, leaseMs: 1_000 })),
    'steps.markPublished': loop(() => steps.markPublished(randomUUID(), 'none')),
    'steps.releaseForRetry': loop(() => steps.releaseForRetry(randomUUID(), 'none', 'refused')),
    'once.admin.unfinished': reads(() => admin.unfinished()),
    'once.admin.history': reads(() => admin.history(missing)),
    'once.admin.unaccounted': reads(() => admin.unaccounted()),
    'once.admin.quarantined': reads(() => admin.quarantined()),
    'once.admin.resolve': act(() => admin.resolve({ ...missing, effect: 'charge' }, notApplied(), by)),
    'once.admin.redrive': act(() => admin.redrive(missing, by)),
    'once.admin.accountFor': act(() => admin.accountFor({ providerKey: 'missing' }, by)),
    'once.admin.redriveMessages': act(() => admin.redriveMessages({ outbox: [randomUUID()] }, by)),
    'once.admin.discardMessages': act(() => admin.discardMessages({ outbox: [randomUUID()] }, by)),
    'once.admin.purge': act(() => admin.purge()),
    'once.admin.standstills': reads(() => admin.standstills()),
    'once.admin.overview': reads(() => admin.overview()),
    'once.admin.money': reads(() => admin.money([randomUUID()])),
    'once.admin.matching': reads(() => admin.matching({ of: 'inbox' })),
    'once.admin.show': reads(() => admin.show(missing)),
    'once.admin.find': reads(() => admin.find('missing')),
    'once.admin.timeline': reads(() => admin.timeline({ id: randomUUID() })),
    'once.admin.evidence': reads(() => admin.evidence(missing)),
    'once.admin.subjects': reads(() => admin.subjects([crypto.randomUUID()])),
    'once.admin.audit': reads(() => admin.audit()),
    'once.admin.published': reads(() => admin.published()),
    'once.admin.compare': reads(() => admin.compare([], { effect: 'charge', fromMs: 0, toMs: 1 })),
    'once.admin.effectNames': reads(() => admin.effectNames()),
    'once.admin.message': act(() => admin.message({ id: 'missing' })),
    'once.admin.bulk': act(() => admin.bulk('redrive', { of: 'inbox' }, by)),
    'once.admin.resend': act(() => admin.resend({ topic: 'missing' }, by)),
    'once.admin.resendDeadLetters': act(() => admin.resendDeadLetters({ broker: withoutDead, queue: 'all' }, by)),
    'once.admin.refused': reads(() => admin.refused()),
    'once.admin.jobs': reads(() => admin.jobs()),
    'once.admin.accountForAll': act(() => admin.accountForAll({ effect: 'charge' }, by)),
    'once.admin.resolveAll': act(() => admin.resolveAll({ kind: 'missing', effect: 'send' }, notApplied(), by)),
    'once.admin.accountForRows': act(() => admin.accountForRows({ id: randomUUID(), effect: 'charge', rows: 1 }, by)),
    'once.admin.pause': act(() => admin.pause({ kind: 'missing' }, { ...by, forMs: 1, onNotice() {} })),
    'once.admin.resume': act(() => admin.resume({ kind: 'missing' }, by)),
    'once.admin.retire': refused('once.admin.retire', () => admin.retire({ schedule: 'missing' })),
    'once.admin.catchUp': refused('once.admin.catchUp', () => admin.catchUp({ schedule: 'missing' }, by)),
    'once.admin.schedules': reads(() => admin.schedules()),
    'once.admin.unschedule': act(() => admin.unschedule({ kind: 'missing' }, by)),
    'once.admin.horizons': reads(() => admin.horizons()),
    'once.admin.processes': reads(() => admin.processes()),
    'once.admin.routeCounts': local(() => admin.routeCounts()),
    'once.admin.cancel': act(() => admin.cancel(missing, by)),
    'once.admin.signal': act(() => admin.signal(missing, 'paid', 1, by)),
    'once.admin.finish': act(() => admin.finish(missing, { job: 'walk' }, by)),
    'once.admin.undo': act(() => admin.undo({ redrive: missing }, by)),
    'once.admin.erase': act(() => admin.erase({ scope: 'missing' }, by)),
    'once.admin.adopt': act(() => admin.adopt(by)),
    'once.admin.restored': act(() => admin.restored({ ...by, fromMs: 0, toMs: 1 })),
    'once.admin.resetCopy': act(() => admin.resetCopy({ ...by, environment: 'copy', dryRun: true })),
    'ledger.post': joins(posted),
    'ledger.reverse': joins(() => ledger.reverse(reversible[0], { id: randomUUID() })),
    'ledger.entry': joins(() => ledger.entry('missing')),
    'ledger.balance': joins(() => ledger.balance('ann', 'EUR')),
    'ledger.balances': joins(() => ledger.balances('ann')),
    'ledger.hold': joins(() => ledger.hold('ann')),
    'ledger.in': local((tx) => ledger.in(tx)),
    'ledgerIn.post': joins((tx) => ledger.in(tx).post(entry())),
    'ledgerIn.reverse': joins((tx) => ledger.in(tx).reverse(reversible[1], { id: randomUUID() })),
    'ledgerIn.entry': joins((tx) => ledger.in(tx).entry('missing')),
    'ledgerIn.balance': joins((tx) => ledger.in(tx).balance('ann', 'EUR')),
    'ledgerIn.balances': joins((tx) => ledger.in(tx).balances('ann')),
    'ledgerIn.hold': joins((tx) => ledger.in(tx).hold('ann')),
    '. outside': independent('that is its purpose')(() => outside(() => pool.query('select 1'))),
    '. currentOutbox': joins(() => currentOutbox().add(message)),
    './postgres madeOrExisting': joins((tx) =>
      madeOrExisting(tx, { constraint: 'none', make: async () => 1, existing: async () => 1 }),
    ),
    './ledger ifNewer': joins((tx) => ifNewer(tx, { table: 'stock', key: { sku: 'a' }, version: { seq: 1 }, set: {} })),
    './fetch idempotency': refused('guard', () =>
      throwing((onError) =>
        idempotency(
          once,
          { scope: () => 'shop', operation: 'POST /a', onError },
          () => new Response(),
        )(post({ headers: { 'idempotency-key': randomUUID() } })),
      ),
    ),
    './fetch webhook': refused('guard', () =>
      throwing((onError) =>
        webhook(once, { from: github({ secrets: SECRET }), onError }, () => {})(post(githubPost('a', 'push', '{}'))),
      ),
    ),
    './fetch operationStatus': reads(() =>
      operationStatus(once, { scope: () => 'shop' })(new Request('http://shop.test/operations/missing')),
    ),
    './bullmq processor': refused('once.transaction', () =>
      processor(once, runner, () => {})({ data: null, async moveToDelayed() {} }),
    ),
    './pg-boss workHandler': refused('once.transaction', () => {
      const boss = { async complete() {}, async cancel() {}, getDb: () => ({ async executeSql() {} }) }
      return workHandler(once, boss, runner, () => {})([{ id: 'a', name: 'a', data: null, expireInSeconds: 60 }])
    }),
    './graphile-worker task': refused('once.transaction', () => {
      const row = { id: 1, task_identifier: 'a', payload: null, priority: 0, attempts: 1, max_attempts: 2 }
      const job = { ...row, key: null, flags: null, locked_at: null }
      return task(once, { ...runner, onPoison() {} }, () => {})(null, {
        job,
        getQueueName: () => null,
        async addJob() {},
      })
    }),
  }

  const listeners = await make.listeners()
  await listeners.stop()
  const [worker, relay, consumer, scheduler] = [make.worker(), make.relay(), make.consumer(), make.scheduler()]
  const unused = { query: pool.query.bind(pool) } as unknown as pg.PoolClient
  const inner = { in: once.in(unused), ledgerIn: ledger.in(unused) }
  const objects = {
    once,
    kind,
    op,
    worker,
    relay,
    consumer,
    inbox: make.inbox(),
    scheduler,
    listeners,
    steps,
    ledger,
    ...inner,
  }
  const end = async () => {
    close()
    await running
  }
  return { once, classes, objects, end }
}
