/** The ways to start a job, for ./matrix.cases.ts. Each leaves one waiting job of `start.caused`. */
import { randomUUID } from 'node:crypto'
import { expect } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { type Job, type LiveKind, type LiveOnce, type LiveOp, rejected } from '../../../../src/index.ts'
import { passTick } from '../../../../tools/testing/pass-time.ts'
import { YEAR_MS } from '../../payment/refund-shop.ts'
import { ACT, down } from '../cancel/cancel.cases.ts'
import { call } from '../ending/left.cases.ts'
import { DAY_MS } from '../wait/wait.cases.ts'
import { EARLY, post, type Row, Scene, SECRET } from './matrix-scene.ts'

type Op = LiveOp<unknown>
type Erased = Parameters<LiveOnce<unknown>['admin']['erase']>[0]
type RouteHandler = Parameters<typeof idempotency<unknown>>[2]

interface Starter {
  readonly starter: { readonly id: string }
  /** Selects the starter. Default: the tenant. */
  readonly erase?: Erased
}

export interface WayToStart extends Row {
  readonly kind?: 'refund' | 'keyless' | 'ofTenant'
  /** The cancel of its starter stops it. */
  readonly isChild?: true
  start(start: Start): Promise<Starter>
}

const PAYLOAD = { id: 'one' }
const DECLINED = rejected({ code: 'DECLINED' })
const declined = () => DECLINED
const UNTIED = 'only steps have an async context, so this start is like one of other code'
const UNLINKED = 'the mark of a message stores no links'
const PLAIN = 'it has no encryption of its own, and that of createOnce holds for its jobs too'

export const WAYS_TO_START: Readonly<Record<string, WayToStart>> = {
  'atomic route': { start: (s) => s.route({}, () => s.add()) },
  'step of a route with mode run': {
    start: (s) => s.route({ mode: 'run' }, (_, { op }) => op.transaction('add', s.add)),
  },
  accept: { kind: 'keyless', start: (s) => s.route({}, (_, { accept }) => accept(s.caused, PAYLOAD)) },
  'once.transaction': { exempt: { encryption: PLAIN }, start: (s) => s.transaction(s.add) },
  startIn: { start: (s) => s.inJob((op) => op.transaction('add', ({ tx }) => s.caused.startIn(tx, s.causedJob))) },
  startMany: { start: (s) => s.inJob((op) => op.transaction('add', () => s.caused.startMany([s.causedJob]))) },
  'startMany in a memo': { start: (s) => s.inJob((op) => op.memo('add', () => s.caused.startMany([s.causedJob]))) },
  'transaction step': { start: (s) => s.inJob((op) => op.transaction('add', s.add)) },
  memo: { start: (s) => s.inJob((op) => op.memo('add', s.add)) },
  effect: { start: (s) => s.inJob(call('add', { call: s.add })) },
  'handler, outside its steps': {
    exempt: { erasure: UNTIED, encryption: UNTIED, timeline: UNTIED },
    start: (s) => s.inJob(s.add),
  },
  compensation: {
    start: (s) => s.inJob((op) => op.transaction('hold', () => null, { undo: s.add }).then(declined)),
  },
  batch: {
    async start(s) {
      const batch = s.once.define(`batch-${s.name.key}`, {
        ...s.encrypted,
        handleBatch: async () => void (await s.add()),
      })
      // The job of another customer comes first.
      if (s.store.jobs.claimAlong !== undefined) await batch.start({ ...s.request, scope: `other-${s.name.key}` })
      await batch.start(s.request)
      await s.work(batch)
      return { starter: { id: identify(s.tenant, s.request.key).id } }
    },
  },
  "listener's handle": {
    exempt: { encryption: PLAIN, timeline: UNLINKED },
    start: (s) => s.listener({ handle: s.add }),
  },
  "listener's handleBatch": {
    exempt: { encryption: PLAIN, timeline: UNLINKED },
    start: (s) => s.listener({ handleBatch: async () => void (await s.add()) }),
  },
  "listener's job": {
    kind: 'keyless',
    exempt: { encryption: PLAIN },
    async start(s) {
      // The listener has a worker of its own.
      await s.operator.admin.pause({ kind: s.kindName }, ACT)
      const starter = await s.listener({ job: s.caused })
      await s.operator.admin.resume({ kind: s.kindName }, ACT)
      return starter
    },
  },
  "schedule's tick": {
    kind: 'keyless',
    exempt: { encryption: PLAIN, 'cancel of the starter': 'a tick has no starter' },
    async start(s) {
      const tick = { cron: '0 0 1 1 *', kind: s.caused, payload: PAYLOAD, scope: s.tenant }
      await passTick(s.once, s.once.schedule(`tick-${s.name.key}`, tick))
      return { starter: { id: await s.waitingId() } }
    },
  },
  "stored schedule's tick": {
    kind: 'ofTenant',
    exempt: { encryption: PLAIN, 'cancel of the starter': 'a tick has no starter' },
    async start(s) {
      await s.caused.schedule('yearly', { cron: '0 0 1 1 *', payload: PAYLOAD })
      for (const stored of (await s.caused.schedules()).schedules) await passTick(s.once, s.caused, stored)
      return { starter: { id: await s.waitingId() } }
    },
  },
  'add without a key, in a route': { kind: 'keyless', start: (s) => s.route({}, () => s.caused.add(PAYLOAD)) },
  'add without a key, in a step': {
    kind: 'keyless',
    start: (s) => s.inJob((op) => op.transaction('add', () => s.caused.add(PAYLOAD))),
  },
  'with a head start': {
    start: (s) => s.inJob((op) => op.transaction('add', () => s.caused.add(PAYLOAD, { headStartMs: { hours: 1 } }))),
  },
  'final step': { start: (s) => s.inJob((op) => op.transaction('add', s.add, { final: true })) },
  'compensation of a job that gives up': {
    start: (s) =>
      s.inJob((op) => op.transaction('hold', () => null, { undo: s.add }).then(down), {
        failuresMax: 1,
        whenExhausted: 'reject',
      }),
  },
  'child with key': { isChild: true, start: (s) => s.inJob(s.startChild) },
  'child without key': { kind: 'keyless', isChild: true, start: (s) => s.inJob(s.startChild) },
  undo: {
    kind: 'refund',
    start(s) {
      const charge = { request: null, delivery: 'keyed', call: () => PAYLOAD, undo: s.caused as never } as const
      return s.inJob((op) => op.effect('charge', charge).then(declined))
    },
  },
  whenUnused: { kind: 'refund', start: (s) => s.unusedPayment('early') },
  'late deliver': { kind: 'refund', start: (s) => s.unusedPayment('late') },
  'redrive of a child': {
    exempt: {
      timeline: "the parent's timeline follows a new run only while that waits or needs a person",
      'early cancel': 'the refused run has compensated its start',
    },
    isChild: true,
    async start(s) {
      const starter = await s.inJob(s.startChild)
      const id = await s.waitingId()
      s.isRefused = true
      await s.work(s.caused)
      s.isRefused = false
      await s.operator.admin.redrive({ id }, ACT)
      return starter
    },
  },
  replace: { start: (s) => s.secondStart('replace') },
  'latest, before the first run': { start: (s) => s.secondStart('latest') },
  'latest, after the first run': {
    async start(s) {
      await s.caused.add(PAYLOAD, { whenExists: 'latest' })
      await s.work(s.caused)
      s.done.length = 0
      return await s.inJob((op) => op.transaction('add', () => s.caused.add(PAYLOAD, { whenExists: 'latest' })))
    },
  },
}

export class Start extends Scene {
  readonly way: WayToStart
  /** The job that another customer has started. */
  earlierId: string | undefined
  /** Its jobs put their ids into `done`, and outlive their starters. */
  readonly caused: LiveKind<unknown, unknown, unknown>
  readonly request: Job<null> = { scope: this.tenant, key: this.name.key, payload: null }
  isRefused = false
  #sleeps = false

  constructor([store, operators]: ConstructorParameters<typeof Scene>, way: WayToStart, compensatesEarly = false) {
    super(store, operators)
    this.way = way
    const early = compensatesEarly && EARLY
    const handler = async (op: Op) => {
      if (early) this.registerUndo(op)
      if (this.isRefused) await call('charge', { call: () => Response.json({}, { status: 400 }) })(op)
      await op.memo('apply', () => this.apply(op.id))
      return SECRET
    }
    const naming =
      way.kind === 'ofTenant' ? { scope: () => this.tenant } : way.kind === undefined && { key: () => PAYLOAD.id }
    this.caused =
      way.kind === 'refund'
        ? this.once.defineRefund(this.kindName, { handler, encryption: null, ...early })
        : this.once.define(this.kindName, { handler, retentionMs: YEAR_MS, ...naming, ...early })
  }

  /** @param sleeps - A job that is the starter stays unfinished. */
  async begin({ sleeps = false }: { sleeps?: boolean } = {}): Promise<Required<Starter> & { id: string }> {
    this.#sleeps = sleeps
    const { starter, erase = { scope: this.tenant } } = await this.way.start(this)
    return { starter, erase, id: await this.waitingId() }
  }

  async waitingId(): Promise<string> {
    const { jobs } = await this.once.admin.jobs({ kind: this.kindName })
    expect(jobs).toHaveLength(1)
    return jobs[0]?.id ?? ''
  }

  async expectErasedOrListed(reference: Erased, id: string): Promise<void> {
    const hasResult = async () => {
      const record = await this.store.operations.lookup(id)
      return record !== undefined && 'outcome' in record && record.outcome?.includes(SECRET) === true
    }
    expect(await hasResult()).toBe(true)
    const { left } = await this.operator.admin.erase(reference, ACT)
    if (await hasResult()) expect(left).toContainEqual(expect.objectContaining({ id }))
  }

  async timelineOf(reference: { readonly id: string }): Promise<string[]> {
    return (await this.once.admin.timeline(reference)).entries.map(({ id }) => id)
  }

  get causedJob(): ReturnType<Start['caused']['job']> {
    return this.caused.job(PAYLOAD)
  }

  readonly add = (): Promise<string> => this.caused.add(PAYLOAD)

  readonly startChild = (op: Op): Promise<unknown> => op.startChildren('c', this.caused, [PAYLOAD], { mayStay: true })

  async inJob(handle: (op: Op) => Promise<unknown>, options: object = {}): Promise<Starter> {
    const kind = this.define(
      async (op) => {
        const result = await handle(op)
        if (result === DECLINED) return result
        return this.#sleeps ? await op.sleep('nap', DAY_MS) : null
      },
      { ...this.encrypted, ...options },
    )
    await kind.start(this.request)
    await this.work(kind)
    return { starter: { id: identify(this.tenant, this.request.key).id } }
  }

  async transaction(work: () => Promise<string>): Promise<Starter> {
    await this.once.transaction(this.request, work)
    return { starter: { id: identify(this.tenant, this.request.key).id } }
  }

  async route(more: { mode?: 'run' }, handle: (...given: Parameters<RouteHandler>) => unknown): Promise<Starter> {
    const options = {
      operation: 'POST /orders',
      scope: () => this.tenant,
      statusPath: '/status',
      ...this.encrypted,
      ...more,
    }
    const route = idempotency(this.once, options, async (request, context) => {
      await handle(request, context)
      return Response.json(null)
    })
    expect((await route(post(this.request.key))).status).toBe(200)
    return { starter: { id: identify([this.tenant, options.operation], this.request.key).id } }
  }

  async listener(how: object): Promise<Starter> {
    const topic = `order-${this.name.key}`
    const listeners = await this.once.listen({ [`l-${this.name.key}`]: { topics: [topic], ...how } })
    const id = randomUUID()
    await this.once.transaction(
      this.request,
      async ({ outbox }) => void (await outbox.add({ id, topic, headers: { customer: id }, payload: null })),
    )
    await listeners.drain()
    await listeners.stop()
    const starter = { id: identify(this.tenant, this.request.key).id }
    return { starter, erase: { messages: { header: 'Customer', value: id } } }
  }

  async unusedPayment(when: 'early' | 'late'): Promise<Starter> {
    const handler = (op: Op) => op.waitFor('paid', { timeoutMs: when === 'early' ? DAY_MS : 0 }).then(declined)
    const kind = this.define(handler, { ...this.encrypted, whenUnused: { paid: this.caused as never } })
    const deliver = () => kind.deliver({ scope: this.tenant, key: this.request.key }, 'paid', PAYLOAD.id)
    await kind.start(this.request)
    if (when === 'early') await deliver()
    await this.work(kind)
    if (when === 'late') await deliver()
    return { starter: { id: identify(this.tenant, this.request.key).id } }
  }

  /** Another customer has started the job first. */
  async secondStart(whenExists: 'replace' | 'latest'): Promise<Starter> {
    const first = { ...this.request, scope: `other-${this.name.key}` }
    await this.once.transaction(first, () => this.caused.add({ id: 'first' }, { whenExists }))
    this.earlierId = await this.waitingId()
    return await this.inJob((op) => op.transaction('add', () => this.caused.add(PAYLOAD, { whenExists })))
  }
}
