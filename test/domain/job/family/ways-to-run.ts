/** The ways to run jobs, for ./matrix.cases.ts. Each stops at a gate, while at least one of its jobs has not begun. */
import { expect, onTestFinished, vi } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { OUTPUT_ROW } from '../../../../src/contracts/store/job/output.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { EffectRefused, type LiveKind, type LiveOp } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { eventually } from '../../../support/eventually.ts'
import { CANCELLED, DOWN, down, Gate } from '../cancel/cancel.cases.ts'
import { call } from '../ending/left.cases.ts'
import { DAY_MS } from '../wait/wait.cases.ts'
import { numbers } from './family.cases.ts'
import { EARLY, post, type Row, Scene, SECRET } from './matrix-scene.ts'

type Op = LiveOp<unknown>
type Payload = { readonly key: string; readonly address: string }

export interface WayToRun extends Row {
  readonly needs?: 'claimAlong' | 'settlePrefetched'
  /** Default 2. */
  readonly jobs?: number
  /** `halved`: a batch with all jobs fails. */
  readonly batch?: 'whole' | 'halved'
  readonly options?: object
  readonly compensatesEarly?: true
  readonly emits?: true
  readonly receives?: true
  /** The job's call is a fallback, after a call that it has given up. */
  readonly givesUp?: true
  /** Default: the jobs are children of a parent that sleeps. */
  start?(run: Run): Promise<void>
  /** Resolves when nothing more can run. Default: one worker with one slot. */
  run?(run: Run): Promise<void>
  /** Resolves when the worker can know of a parent's cancel. */
  settled?(run: Run): Promise<void>
}

/** A job finishes only a request that has written. */
const firstStep = (op: Pick<Op, 'transaction'>) => op.transaction('first', () => null)

async function giveUp(op: Op, address: string): Promise<void> {
  const overloaded = () => Promise.reject(Object.assign(new Error(`no answer for ${address}`), { status: 503 }))
  const first = { request: address, delivery: 'at-least-once', attemptsMax: 1, call: overloaded } as const
  await op.effect('first-provider', first).catch((error: unknown) => {
    if (!(error instanceof EffectRefused && error.isGivenUp)) throw error
  })
}

const BATCH = { 'early cancel': 'handleBatch has no op.onRejected' }
const SHORT_JOBS = 25
const SHORT = { key: '', address: '' }

export const WAYS_TO_RUN: Readonly<Record<string, WayToRun>> = {
  "worker's claim": {},
  prefetched: {
    needs: 'settlePrefetched',
    jobs: 3,
    async start(run) {
      // The worker learns from these that its handlers are short.
      await run.kind.startMany(numbers(SHORT_JOBS).map((key) => ({ scope: run.kindName, key, payload: SHORT })))
      await run.startAsChildren()
    },
    async run(run) {
      const claims = vi.spyOn(run.store.jobs, 'claimDue')
      await run.inWorker(1)
      const prefetched = claims.mock.settledResults.flatMap(
        ({ type, value }) => (type === 'fulfilled' && value.prefetched) || [],
      )
      run.hasMissedWay = !prefetched.some(({ id }) => id !== run.begun[0] && run.ids.includes(id))
    },
    settled: (run) =>
      eventually('the waiting jobs are given back', async () => {
        const jobs = await Promise.all(run.ids.map((id) => run.store.jobs.find(id)))
        return jobs.filter((job) => job?.leaseLeftMs !== null).length === 1
      }),
  },
  'batch that is being filled': {
    needs: 'claimAlong',
    batch: 'whole',
    jobs: 3,
    exempt: BATCH,
    run: (run) => run.late('claimAlong'),
  },
  'batch that waits for a connection': {
    needs: 'claimAlong',
    batch: 'whole',
    jobs: 3,
    exempt: { ...BATCH, 'cancel of the starter': 'it has read the parent before, and waits at most acquireTimeoutMs' },
    run: (run) => run.late('openBatch'),
  },
  'second half of a batch': { needs: 'claimAlong', batch: 'halved', jobs: 4, exempt: BATCH },
  'leftover of a batch, which runs alone': { needs: 'claimAlong', batch: 'halved', jobs: 3, exempt: BATCH },
  'batch of one': { batch: 'whole', options: { batchMax: 1 }, exempt: BATCH },
  'kind.run': {
    async run(run) {
      for (const payload of run.payloads) await run.kind.run(run.kind.job(payload)).catch(() => {})
    },
  },
  'finishing job': {
    exempt: {
      'cancel of the starter': 'it continues a request, and no request is a child',
      'early cancel': 'it has a step',
    },
    async start(run) {
      const operation = 'POST /orders'
      for (const payload of run.payloads) {
        const finish = { job: run.kind, payload: () => payload }
        const options = { operation, scope: () => run.tenant, mode: 'run', finish, ...run.encrypted } as const
        const key = `${run.name.key}-${payload.key}`
        const route = idempotency(run.once, options, (_, { op }) => firstStep(op).then(down))
        await route(post(key)).catch(() => {})
        run.ids.push(identify([run.tenant, operation], key).id)
      }
      await passTime(run.once, 60_000)
    },
  },
  'limit with turns': { options: { limit: { perScope: 1 } }, run: (run) => run.inWorker(4) },
  'shared limit with a cost': {
    options: {
      limit: {
        name: 'model',
        concurrency: 1,
        perSecond: 1_000,
        costPerMinute: 60_000,
        cost: ({ address }: Payload) => address.length,
      },
    },
    run: (run) => run.inWorker(4),
  },
  "tenant's rate": {
    options: { limit: { perScope: { concurrency: 1, perSecond: 50 } } },
    run: (run) => run.inWorker(4),
  },
  'job that may give up': { options: { failuresMax: 1, whenExhausted: 'reject' } },
  'message that has come early': {
    receives: true,
    async start(run) {
      await run.startAsChildren()
      for (const payload of run.payloads) await run.kind.send(run.kind.job(payload), 'go', SECRET)
    },
  },
  'early compensation': { compensatesEarly: true },
  output: { emits: true },
  'fallback after a given-up call': { givesUp: true },
}

export class Run extends Scene {
  readonly way: WayToRun
  readonly payloads: readonly Payload[]
  readonly parentId: string = identify(this.name.scope, this.name.key).id
  readonly ids: string[] = []
  /** The jobs whose handler was called, without a batch that fails. Their calls are in `done`. */
  readonly begun: string[] = []
  kind!: LiveKind<unknown, Payload, unknown>
  hasMissedWay = false
  compensatesEarly: boolean
  readonly #gate = new Gate()
  readonly #failures = new Map<string, number>()

  constructor([store, operators]: ConstructorParameters<typeof Scene>, way: WayToRun) {
    super(store, operators)
    this.way = way
    this.compensatesEarly = way.compensatesEarly === true
    this.payloads = numbers(way.jobs ?? 2).map((key) => ({ key: `job-${key}`, address: SECRET }))
  }

  /** Acts in the middle of the run, and lets the run end. Returns the jobs that had begun before the act. */
  async interrupted(
    act: () => unknown,
    { isEncrypted = false }: { isEncrypted?: boolean } = {},
  ): Promise<{ begun: string[] }> {
    this.isEncrypted = isEncrypted
    this.#define()
    await (this.way.start?.(this) ?? this.startAsChildren())
    for (const id of this.ids) this.#failures.set(id, (await this.store.jobs.find(id))?.failures ?? 0)
    const running = this.way.run?.(this) ?? this.inWorker(1)
    await Promise.race([this.#gate.reached, running])
    const begun = [...this.begun]
    try {
      expect(begun.length).toBeLessThan(this.ids.length)
      await act()
    } finally {
      this.#gate.open()
      await running
    }
    return { begun }
  }

  failuresBefore(id: string): number | undefined {
    return this.#failures.get(id)
  }

  /** Runs what is left. A job with calls has then made its call once, and a cancelled one none. */
  async expectEachOnce(cancelled: readonly string[] = []): Promise<void> {
    await this.work(this.kind)
    const states = await Promise.all(this.ids.map(async (id) => (await this.store.operations.lookup(id))?.state))
    expect(states).toEqual(this.ids.map((id) => (cancelled.includes(id) ? CANCELLED.state : 'succeeded')))
    const called = this.way.batch === undefined ? this.ids.filter((id) => !cancelled.includes(id)) : []
    expect(this.done.toSorted()).toEqual(called.toSorted())
    expect(this.undone.toSorted()).toEqual(this.compensatesEarly ? cancelled.toSorted() : [])
    if (this.way.emits) await this.#expectOutputOnce(cancelled)
  }

  async #expectOutputOnce(cancelled: readonly string[]): Promise<void> {
    for (const [place, payload] of this.payloads.entries()) {
      if (cancelled.includes(this.ids[place] ?? '')) continue
      expect(await Array.fromAsync(this.kind.follow(this.kind.job(payload)))).toMatchObject([
        { step: null, value: SECRET },
        { step: 'send', value: SECRET },
        { type: 'end' },
      ])
    }
  }

  async storedText(): Promise<string> {
    const { jobs, operations } = this.store
    const rows = await Promise.all(this.ids.flatMap((id) => [jobs.find(id), jobs.steps(id), operations.lookup(id)]))
    const output = await jobs.output(
      this.ids.map((id) => ({ id, after: OUTPUT_ROW })),
      2 ** 30,
    )
    return JSON.stringify([rows, output], (_name, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    )
  }

  async inWorker(concurrency: number): Promise<void> {
    const worker = this.once.worker({ kinds: [this.kind], concurrency })
    await worker.start()
    await worker.drain()
    await worker.stop()
  }

  /** The real method of the store is called only after the gate. */
  late(method: 'claimAlong' | 'openBatch'): Promise<void> {
    const jobs = this.store.jobs as unknown as Record<typeof method, (...given: unknown[]) => Promise<unknown>>
    const real = jobs[method].bind(jobs)
    const spy = vi.spyOn(jobs, method).mockImplementation((...given) => this.#gate.pass().then(() => real(...given)))
    onTestFinished(() => spy.mockRestore())
    return this.inWorker(1)
  }

  #define(): void {
    const { batch, options, emits, givesUp, receives } = this.way
    const handler = async (op: Op, { address }: Payload) => {
      if (address === SHORT.address) return null
      if (this.compensatesEarly) this.registerUndo(op)
      if (receives) await op.receive('go', { timeoutMs: DAY_MS, mayStay: true })
      this.begun.push(op.id)
      if (emits) op.emit(address)
      await firstStep(op)
      await this.#gate.pass()
      if (givesUp) await giveUp(op, address)
      const send = () => {
        if (emits) op.emit(address)
        return this.apply(op.id)
      }
      await call('send', { request: address, call: send })(op)
      return address
    }
    const handleBatch = async ({ jobs }: { jobs: readonly { id: string; payload: Payload }[] }) => {
      if (batch === 'halved' && jobs.length === this.ids.length) throw DOWN
      this.begun.push(...jobs.map(({ id }) => id))
      await this.#gate.pass()
      return jobs.map(({ payload }) => payload.address)
    }
    const naming = { key: ({ key }: Payload) => key, scope: () => this.tenant }
    const all = {
      ...naming,
      ...this.encrypted,
      ...options,
      ...(this.compensatesEarly && EARLY),
      ...(batch === undefined ? { handler } : { handleBatch }),
    }
    this.kind = this.once.define(this.kindName, all as never) as never
  }

  async startAsChildren(): Promise<void> {
    const parent = this.define(async (op) => {
      await op.startChildren('parts', this.kind, this.payloads, { mayStay: true })
      await op.sleep('nap', DAY_MS)
    }, this.encrypted)
    await parent.start(this.job)
    await this.work(parent)
    this.ids.push(...this.payloads.map((one) => this.kind.job(one)).map(({ scope, key }) => identify(scope, key).id))
  }
}
