/** The newest run of `latest` has the last word, and a replaced job compensates. The cases hold on every store. */
import { expect, onTestFinished, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import {
  type EffectOptions,
  found,
  type LiveKind,
  type LiveKindOptions,
  type LiveOp,
  notApplied,
} from '../../../../src/index.ts'
import { ACT, down, Gate, Shop } from '../cancel/cancel.cases.ts'
import { sendingKey } from '../sending-key.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const NO_ANSWER = Object.assign(new Error('no answer'), { status: 500 })

interface Place {
  readonly store: unknown
  advance(ms: number): unknown
}

type Handler = (op: LiveOp<unknown>, seats: number, plan: Plan) => unknown
type Options = Omit<LiveKindOptions<unknown, number, unknown>, 'handler'>

/** The seats of one subscription. Each worker gets a new kind, as after a restart. */
class Plan {
  /** Until this is false, the run for one seat fails. */
  isBroken = true
  readonly shop: Shop
  readonly store: Store<unknown>
  readonly firstId: string
  readonly kind: () => LiveKind<unknown, number, unknown>
  readonly place: Place

  constructor(place: Place, handler: Handler, options: Options = {}, isEncrypted = false) {
    this.place = place
    this.store = place.store as Store<unknown>
    this.shop = new Shop(this.store, isEncrypted)
    const { once, name } = this.shop
    this.firstId = identify(name.scope, name.key).id
    const backoff = { minMs: HOUR_MS, maxMs: HOUR_MS }
    this.kind = () =>
      once.define(`plan-${name.key}`, { backoff, ...options, handler: (op, seats: number) => handler(op, seats, this) })
  }

  start(seats: number): Promise<string> {
    return this.kind().start({ ...this.shop.name, payload: seats }, { whenExists: 'latest' })
  }

  async change(...changes: number[]): Promise<void> {
    for (const seats of changes) {
      await this.start(seats)
      await this.work()
    }
  }

  async work(afterMs = 0): Promise<void> {
    if (afterMs > 0) await this.place.advance(afterMs)
    await this.shop.work(this.kind() as never)
  }

  async mend(): Promise<void> {
    this.isBroken = false
    await this.work(HOUR_MS)
  }

  first(): Promise<unknown> {
    return this.kind().run({ ...this.shop.name, payload: 1 })
  }

  async newestId(): Promise<string> {
    return String((await this.store.jobs.runs.ofKey(this.firstId))?.at(-1))
  }

  async listed(): Promise<string[]> {
    const { standstills } = await this.shop.once.admin.standstills({ stillMs: 60_000, limit: 1_000 })
    return standstills.map(({ state, count }) => `${count} ${state}`)
  }

  fails(seats: number): boolean {
    return this.isBroken && seats === 1
  }
}

export const write: Handler = (op, seats, plan) =>
  op.transaction('write', async () => (plan.fails(seats) ? await down() : plan.shop.apply(`write ${seats}`)))

/** The provider does not answer the broken run. */
export function callThenWrite(delivery: EffectOptions<number, string>['delivery']): Handler {
  return async (op, seats, plan) => {
    const call = async () => (plan.fails(seats) ? await Promise.reject(NO_ANSWER) : plan.shop.apply(`call ${seats}`))
    await op.effect('call', { request: seats, delivery, provider: 'stripeV1', patienceMs: 0, call: sendingKey(call) })
    await write(op, seats, plan)
  }
}

const calledThenWrite: Handler = async (op, seats, plan) => {
  await op.effect('call', { request: seats, delivery: 'keyed', call: () => plan.shop.apply(`call ${seats}`) })
  await write(op, seats, plan)
}

/** The first attempt ends before it registers its compensation, as in a crash. */
export function holdThenWrite(free: Handler | null = () => {}): Handler {
  return async (op, seats, plan) => {
    await op.transaction('hold', () => plan.shop.apply(`hold ${seats}`))
    if (plan.fails(seats) && op.fence === 1n) await down()
    if (free !== null) {
      op.onRejected('free', async () => {
        await free(op, seats, plan)
        await op.transaction('free', () => plan.shop.apply(`free ${seats}`))
      })
    }
    await write(op, seats, plan)
  }
}

type Open = (handler: Handler, options?: Options) => Promise<Plan>

export function openerOf(open: () => Promise<Place & { close(): unknown }>, isEncrypted = false): Open {
  return async (handler, options) => {
    const place = await open()
    onTestFinished(async () => void (await place.close()))
    return new Plan(place, handler, options, isEncrypted)
  }
}

export function turnCases(open: Open): void {
  test('SC52: an older run with a call in doubt finishes first, and the waiting run still gets newer payloads', async () => {
    const plan = await open(callThenWrite('keyed'))
    await plan.change(1, 2)
    expect([await plan.start(3), plan.shop.done]).toEqual(['replaced', []])
    await plan.mend()
    expect([plan.shop.done, await plan.listed()]).toEqual([['call 1', 'write 1', 'call 3', 'write 3'], []])
  })

  test('SC52: a run waits for one that is two places back', async () => {
    const plan = await open(calledThenWrite)
    await plan.change(1, 2)
    expect(await plan.shop.once.admin.cancel({ id: await plan.newestId() }, ACT)).toBe('cancelled')
    await plan.change(3)
    await plan.mend()
    expect(plan.shop.done).toEqual(['call 1', 'write 1', 'call 3', 'write 3'])
  })

  test('SC52: only the unknown older run is listed, and the wait for it leaves no history and no count', async () => {
    const plan = await open(callThenWrite('at-most-once'), { claimsMax: 1, failuresMax: 1 })
    await plan.change(1, 2)
    await plan.work(HOUR_MS)
    const id = await plan.newestId()
    const waiting = { fence: 0n, claims: 0, failures: 0, reason: `waits for the older run ${plan.firstId}` }
    expect(await plan.store.jobs.find(id)).toMatchObject(waiting)
    expect([await plan.store.jobs.history(id), await plan.listed()]).toEqual([[], ['1 unknown']])
    await plan.shop.once.admin.resolve({ id: plan.firstId, effect: 'call' }, found('call 1'), ACT)
    await plan.mend()
    expect(plan.shop.done).toEqual(['write 1', 'call 2', 'write 2'])
  })

  test.each([undefined, 'end'] as const)(
    'SC52: with whenReplaced %s, a parked older run ends and cannot be redriven',
    async (whenReplaced) => {
      const plan = await open(write, { failuresMax: 1, whenReplaced })
      await plan.change(1, 2)
      expect(await plan.shop.once.admin.redrive({ id: plan.firstId }, ACT)).toBe('notFound')
      expect([await plan.first(), plan.shop.done]).toMatchObject([{ rejection: { code: 'REPLACED' } }, ['write 2']])
    },
  )

  test('SC52: a parked older run with a call is cancelled, and that call is listed', async () => {
    const plan = await open(calledThenWrite, { failuresMax: 1 })
    await plan.change(1, 2)
    expect(plan.shop.done).toEqual(['call 1', 'call 2', 'write 2'])
    expect(await plan.shop.once.admin.unaccounted()).toContainEqual(expect.objectContaining({ id: plan.firstId }))
  })

  test('SC52: an older run that is resolved and undone still finishes first', async () => {
    const plan = await open(calledThenWrite)
    const { admin } = plan.shop.once
    await plan.change(1)
    await admin.resolve({ id: plan.firstId }, notApplied(), ACT)
    await plan.start(2)
    expect(await admin.undo({ resolve: { id: plan.firstId } }, ACT)).toBe('undone')
    await plan.work()
    await plan.mend()
    expect(plan.shop.done).toEqual(['call 1', 'write 1', 'call 2', 'write 2'])
  })

  test('SC52: a run that waits for a long kind.run raises no alarm', async () => {
    const gate = new Gate()
    const plan = await open((...given) => gate.pass().then(() => write(...given)), { leaseMs: HOUR_MS })
    plan.isBroken = false
    const running = plan.first()
    await gate.reached
    await plan.start(2)
    await plan.work(HOUR_MS / 2)
    expect(await plan.listed()).toEqual([])
    gate.open()
    await running
    await plan.work()
    expect(plan.shop.done).toEqual(['write 1', 'write 2'])
  })

  test('SC52: kind.run waits too, if the newest run has got the id of the expired first one', async () => {
    const plan = await open(callThenWrite('at-most-once'), { retentionMs: HOUR_MS })
    await plan.change(0, 1)
    await plan.place.advance(2 * HOUR_MS)
    await plan.start(2)
    const running = plan.kind().run({ ...plan.shop.name, payload: 2 })
    await expect(running).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    expect(plan.shop.done).toEqual(['call 0', 'write 0'])
  })

  test.each(['work', 'first'] as const)(
    'SC52: a redriven run takes no step after a newer one has succeeded: %s',
    async (way) => {
      const plan = await open(write, { failuresMax: 1 })
      const { admin } = plan.shop.once
      await plan.change(1)
      await plan.start(2)
      await admin.resolve({ id: await plan.newestId() }, found(null), ACT)
      plan.isBroken = false
      expect(await admin.redrive({ id: plan.firstId }, ACT)).toBe('redriven')
      await plan[way]()
      expect([await plan.first(), plan.shop.done]).toMatchObject([{ rejection: { code: 'REPLACED' } }, []])
    },
  )

  test('SC52: a parked compensation holds up its key, and is listed', async () => {
    const plan = await open(
      holdThenWrite((_op, seats, own) => own.fails(seats) && down()),
      { failuresMax: 1 },
    )
    await plan.change(1, 2)
    expect([plan.shop.done, await plan.listed()]).toEqual([['hold 1'], ['1 parked']])
    await plan.shop.once.admin.redrive({ id: plan.firstId }, ACT)
    await plan.mend()
    expect(plan.shop.done).toEqual(['hold 1', 'free 1', 'hold 2', 'write 2'])
  })

  test('SC52: the wait for a due run that no worker knows does not keep the worker busy', async () => {
    const options: { version?: number } = {}
    const plan = await open(holdThenWrite(), options)
    await plan.change(1)
    options.version = 2
    await plan.change(2)
    await plan.work(HOUR_MS)
    expect([plan.shop.done, await plan.listed()]).toEqual([['hold 1'], ['1 no-worker']])
  })

  test.each([
    ['compensates first', holdThenWrite(), undefined, 'CANCELLED', ['free 1']],
    ['has no compensation', holdThenWrite(null), undefined, 'REPLACED', []],
    ['skips its compensation with `end`', holdThenWrite(), 'end', 'REPLACED', []],
  ] as const)(
    'SC52: a replaced job with only a transaction %s, and keeps its retention',
    async (_, handler, whenReplaced, code, freed) => {
      const plan = await open(handler, { whenReplaced, retentionMs: 400 * DAY_MS })
      await plan.change(1, 2)
      await plan.place.advance(60 * DAY_MS)
      expect(await plan.first()).toMatchObject({ rejection: { code } })
      expect(plan.shop.done).toEqual(['hold 1', ...freed, 'hold 2', 'write 2'])
    },
  )
}

/** These wait for real ticks. */
export function tickCases(open: Open): void {
  test.each([
    ['compensates a transaction', holdThenWrite(), 'CANCELLED', ['hold 1', 'free 1']],
    ['is REPLACED without a compensation', holdThenWrite(null), 'REPLACED', ['hold 1']],
    ['is CANCELLED after a call', calledThenWrite, 'CANCELLED', ['call 1']],
  ] as const)('SC52: the job that a schedule replaces %s', async (_, handler, code, done) => {
    const plan = await open(handler)
    const kind = plan.kind()
    const keys: string[] = []
    async function tick(payload: number): Promise<void> {
      const schedule = plan.shop.once.schedule(kind.name, {
        everyMs: 1_000,
        overlap: 'replace',
        kind,
        payload,
        onEvent: (one) => one.event === 'ticked' && keys.push(`${kind.name}@${one.ticks.at(-1)?.at.toISOString()}`),
      })
      onTestFinished(() => schedule.stop())
      const before = keys.length
      await schedule.start()
      await expect.poll(() => keys.length, { timeout: 30_000, interval: 10 }).toBeGreaterThan(before)
      await schedule.stop()
      await plan.work()
    }
    await tick(1)
    const job = { scope: 'schedule', key: String(keys.at(-1)), payload: 1 }
    await tick(2)
    expect(await kind.run(job)).toMatchObject({ rejection: { code } })
    expect(plan.shop.done.filter((what) => what.endsWith('1'))).toEqual(done)
  })
}
