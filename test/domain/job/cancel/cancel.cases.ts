/** A cancelled operation ends as rejected, and every charge gets its refund. The cases hold on every store. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import type { StepRecord } from '../../../../src/contracts/store/job/job-store.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import {
  createOnce,
  type EffectOptions,
  found,
  type LiveKind,
  type LiveKindOptions,
  type LiveOnce,
  type LiveOp,
  notApplied,
  rejected,
  type Warning,
} from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { keyOf } from '../../../support/scenes/card.ts'
import { sendingKey } from '../sending-key.ts'

export const ACT = { actor: 'ada', reason: 'the customer called' }
export const CANCELLED = { state: 'rejected', rejection: { code: 'CANCELLED' } } as const
/** For a handler whose `op.onRejected` comes before its first step, and undoes nothing of its starter. */
export const ENDS_EARLY = { whenCancelled: 'end' } as const
export const DOWN: Error = new Error('the warehouse is down')
const NO_ANSWER = Object.assign(new Error('no answer'), { status: 500 })

type Handler = (op: LiveOp<unknown>) => unknown
type Charge = Partial<EffectOptions<null, string>>

/** A place at which the first attempt waits until it is opened. Later attempts pass. */
export class Gate {
  readonly reached: Promise<void>
  open = (): void => {}
  #arrive: (() => void) | undefined
  readonly #opened = new Promise<void>((resolve) => {
    this.open = resolve
  })

  constructor() {
    this.reached = new Promise((resolve) => {
      this.#arrive = resolve
    })
  }

  async pass(): Promise<void> {
    const arrive = this.#arrive
    this.#arrive = undefined
    arrive?.()
    if (arrive !== undefined) await this.#opened
  }
}

export class Shop {
  readonly name: { scope: string; key: string } = { scope: 'shop', key: randomUUID() }
  readonly job: { scope: string; key: string; payload: null } = { ...this.name, payload: null }
  readonly warnings: Warning[] = []
  /** The calls that took effect, and the shipment. */
  readonly done: string[] = []
  readonly once: LiveOnce<unknown>
  readonly steps: () => Promise<readonly StepRecord[]>

  constructor(store: Store<unknown>, isEncrypted = false) {
    const encryption = isEncrypted ? { current: 'a', keys: { a: keyOf(1) }, refusePlain: true } : undefined
    const secrets = isEncrypted ? { current: 's', keys: { s: keyOf(2) } } : undefined
    this.steps = () => store.jobs.steps(identify(this.name.scope, this.name.key).id)
    this.once = createOnce({ store, encryption, secrets, onEvent: (warning) => this.warnings.push(warning) })
  }

  /** Charges, does `between`, and ships. */
  order(between: Handler = () => {}, charge: Charge = {}): Handler {
    return async (op) => {
      const call = sendingKey(charge.call ?? (() => this.apply('charge')))
      const id = await op.effect('charge', { request: null, delivery: 'keyed', patienceMs: 0, ...charge, call })
      op.onRejected('refund', () =>
        op.effect('refund', {
          request: id,
          delivery: 'keyed',
          call: sendingKey((of) => this.apply(`refund of ${of}`)),
        }),
      )
      await between(op)
      return await op.transaction('ship', () => this.apply('ship'))
    }
  }

  apply(what: string): string {
    this.done.push(what)
    return what
  }

  define(
    handler: Handler,
    options: Omit<LiveKindOptions<unknown, null, unknown>, 'handler'> = {},
  ): LiveKind<unknown, null, unknown> {
    return this.once.define(`order-${this.name.key}`, { handler, ...options })
  }

  async work(kind: LiveKind<unknown, null, unknown>): Promise<void> {
    const worker = this.once.worker({ kinds: [kind] })
    await worker.start()
    await worker.drain()
    await worker.stop()
  }
}

export const REFUNDED: readonly string[] = ['charge', 'refund of charge']
export const down = (): Promise<never> => Promise.reject(DOWN)

export function cancelCases(open: () => Shop): void {
  test('a waiting job ends at once, and its handler never starts', async () => {
    const shop = open()
    const kind = shop.define(() => shop.apply('start'))
    expect(await kind.cancel(shop.name)).toBe('notFound')
    await kind.start(shop.job)
    expect([await kind.cancel(shop.job), await kind.cancel(shop.name)]).toEqual(['cancelled', 'cancelled'])
    await shop.work(kind)
    expect([await kind.run(shop.job), await kind.start(shop.job), shop.done]).toMatchObject([CANCELLED, 'exists', []])
  })

  test('a finished job keeps its outcome', async () => {
    const shop = open()
    const kind = shop.define(shop.order())
    await kind.run(shop.job)
    expect([await kind.cancel(shop.name), (await kind.run(shop.job)).value]).toEqual(['decided', 'ship'])
  })

  test('a running job is aborted at once, without a warning, and a worker refunds its charge', async () => {
    const shop = open()
    const gate = new Gate()
    const signals: AbortSignal[] = []
    const kind = shop.define(shop.order((op) => signals.push(op.signal) && gate.pass()))
    const worker = shop.once.worker({ kinds: [kind] })
    onTestFinished(() => worker.stop())
    await kind.start(shop.job)
    await worker.start()
    await gate.reached
    // A cancel before this write would repeat the call with its key, and the shop's provider knows no keys.
    await eventually('the charge is stored', async () => (await shop.steps())[0]?.state === 'done')
    expect([await kind.cancel(shop.name), signals[0]?.aborted]).toEqual(['cancelling', true])
    gate.open()
    await worker.drain()
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, REFUNDED])
    expect(shop.warnings.map(({ code }) => code)).not.toContain('lease-lost')
  })

  test('a parked job is refunded although its handler still throws', async () => {
    const shop = open()
    const kind = shop.define(shop.order(down), { failuresMax: 1 })
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    expect(await kind.cancel(shop.name)).toBe('cancelling')
    expect(await shop.once.admin.show(shop.name)).toMatchObject({ unfinished: { version: 1, cancelled: true } })
    expect(await shop.once.admin.resolve(shop.name, found('shipped'), ACT)).toBe('decided')
    await shop.work(kind)
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, REFUNDED])
  })

  test('a job that has stored all its steps is still rejected and refunded', async () => {
    const shop = open()
    const order = shop.order()
    const kind = shop.define(async (op) => {
      await order(op)
      return op.fence === 1n ? await down() : op.version
    })
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    await kind.cancel(shop.name)
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['charge', 'ship', 'refund of charge']])
  })

  test('I11: the late answer to a call that may not be repeated is kept, and refunded', async () => {
    const shop = open()
    const gate = new Gate()
    const call = () => gate.pass().then(() => shop.apply('charge'))
    const kind = shop.define(shop.order(undefined, { delivery: 'at-most-once', call }))
    const running = kind.run(shop.job).catch((error: unknown) => error)
    await gate.reached
    expect([await kind.cancel(shop.name), await running]).toMatchObject(['cancelling', { code: 'LEASE_LOST' }])
    await shop.work(kind)
    expect(await shop.once.admin.show(shop.name)).toMatchObject({ state: 'unknown' })
    gate.open()
    const state = async () => (await shop.once.admin.show(shop.name))?.state
    await expect.poll(state, { timeout: 30_000, interval: 10 }).toBe('processing')
    await shop.work(kind)
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, REFUNDED])
  })

  test('I11: a keyed call in doubt is repeated with its key, and refunded', async () => {
    const shop = open()
    const keys: string[] = []
    const call: Charge['call'] = (_request, { idempotencyKey }) =>
      keys.push(idempotencyKey) === 1 ? Promise.reject(NO_ANSWER) : shop.apply('charge')
    const kind = shop.define(shop.order(undefined, { call }))
    await kind.run(shop.job).catch(() => {})
    await kind.cancel(shop.name)
    await shop.work(kind)
    expect([await kind.run(shop.job), shop.done, keys]).toMatchObject([CANCELLED, REFUNDED, [keys[0], keys[0]]])
  })

  test('I11: a call that was not applied is not made again, and a contrary proof during the compensation is listed', async () => {
    const shop = open()
    const charge = { ...shop.name, effect: 'charge' }
    const call = () => shop.done.push('call') && Promise.reject(NO_ANSWER)
    const order = shop.order(undefined, { delivery: 'at-most-once', call: call as () => Promise<never> })
    const kind = shop.define((op) => {
      op.onRejected('webhook', async () => shop.apply(await shop.once.admin.resolve(charge, found('late'), ACT)))
      return order(op)
    }, ENDS_EARLY)
    await kind.run(shop.job).catch(() => {})
    await kind.cancel(shop.name)
    await shop.once.admin.resolve(charge, notApplied(), { ...ACT, againstEvidence: true })
    await shop.once.admin.redrive(shop.name, ACT)
    await shop.work(kind)
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['call', 'unaccounted']])
  })

  test('code that takes a stored step as another type does not end the operation without its refund', async () => {
    const shop = open()
    await shop.once.run(shop.job, shop.order(down)).catch(() => {})
    await shop.once.admin.cancel(shop.name, ACT)
    const changed = shop.once.run(shop.job, (op) => op.memo('charge', () => 1))
    await expect(changed).rejects.toMatchObject({ code: 'STEP_CHANGED' })
    expect([await shop.once.run(shop.job, shop.order()), shop.done]).toMatchObject([CANCELLED, REFUNDED])
  })

  test.each([
    ['cancel', 'another', 'CANCELLED', REFUNDED],
    [undefined, 'this', 'CANCELLED', REFUNDED],
    [undefined, 'another', 'CANCELLED', REFUNDED],
    ['end', 'this', 'REPLACED', ['charge']],
  ] as const)(
    'with whenReplaced %s, a run of `latest` that %s process has begun ends as %s',
    async (whenReplaced, process, code, done) => {
      const shop = open()
      const order = shop.order(down)
      const handler: Handler = (op) => (op.id === identify(shop.name.scope, shop.name.key).id ? order(op) : null)
      const define = () => shop.define(handler, { whenReplaced, backoff: { minMs: 86_400_000 } })
      const kind = define()
      await kind.start(shop.job, { whenExists: 'latest' })
      await kind.run(shop.job).catch(() => {})
      await kind.start(shop.job, { whenExists: 'latest' })
      await shop.work(process === 'this' ? kind : define())
      expect([await kind.run(shop.job), shop.done]).toMatchObject([{ rejection: { code } }, done])
    },
  )

  test('a cancel commits and rolls back with the guarded transaction around it', async () => {
    const shop = open()
    const kind = shop.define(shop.order())
    await kind.start(shop.job)
    const request = () => ({ scope: 'requests', key: randomUUID(), payload: null })
    await shop.once.transaction(request(), async () => rejected(await kind.cancel(shop.name)))
    expect((await shop.once.admin.show(shop.name))?.state).toBe('processing')
    await shop.once.transaction(request(), () => void kind.cancel(shop.name))
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, []])
  })

  test.each(['retry', 'finish'])('an operation of once.run is refunded by its next %s', async (by) => {
    const shop = open()
    await expect(shop.once.run(shop.job, shop.order(down))).rejects.toBe(DOWN)
    expect(await shop.once.admin.cancel(shop.name, ACT)).toBe('needsRetry')
    if (by === 'finish') {
      const kind = shop.define(shop.order())
      expect(await shop.once.admin.finish(shop.name, { job: kind.name, payload: null }, ACT)).toMatchObject({
        version: 1,
      })
      await shop.work(kind)
      expect(shop.done).toEqual(REFUNDED)
    }
    expect([await shop.once.run(shop.job, shop.order()), shop.done]).toMatchObject([CANCELLED, REFUNDED])
  })

  test.each([
    ['needsRetry', REFUNDED],
    ['cancelled', []],
  ])('every retry of a request gets 422 with the rejection, after the answer %s', async (answer, done) => {
    const shop = open()
    let handler: Handler = answer === 'cancelled' ? down : shop.order(down)
    const options = { scope: () => 'shop', operation: 'POST /pay', mode: 'run', onError() {} } as const
    const route = idempotency(shop.once, options, async (_request, { op }) => Response.json(await handler(op)))
    const headers = { 'idempotency-key': shop.name.key }
    const send = () => route(new Request('http://127.0.0.1/pay', { method: 'POST', headers }))
    await send().catch(() => {})
    expect(await shop.once.admin.cancel({ ...shop.name, scope: ['shop', 'POST /pay'] }, ACT)).toBe(answer)
    handler = shop.order()
    for (const response of [await send(), await send()]) {
      expect([response.status, await response.json()]).toEqual([422, CANCELLED.rejection])
    }
    expect(shop.done).toEqual(done)
  })
}
