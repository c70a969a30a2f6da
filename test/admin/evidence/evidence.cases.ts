/** A person's proof meets the evidence, a worker and other acts. The cases hold on every store. */

import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { cancelJob } from '../../../src/domain/act/cancel.ts'
import { handOverJob } from '../../../src/domain/act/hand-over.ts'
import { resolveEffect } from '../../../src/domain/act/proof.ts'
import { redriveJob } from '../../../src/domain/act/redrive.ts'
import { resolveJob } from '../../../src/domain/act/resolve.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import {
  type CheckedResolveAnswer,
  createOnce,
  type EffectOptions,
  found,
  type LiveOnce,
  type LiveOp,
  notApplied,
  type OnceOptions,
  type Reconciled,
  type ResolveOptions,
  stillUnknown,
} from '../../../src/index.ts'
import { Gate } from '../../domain/job/cancel/cancel.cases.ts'

export const ACT = { actor: 'ann', reason: 'ticket 7' }
export const SETTLE_MS = 600_000
const UNKNOWN = { code: 'OUTCOME_UNKNOWN' }

export interface Place {
  readonly store: Store<unknown>
  readonly options?: Pick<OnceOptions<unknown>, 'encryption' | 'secrets'>
  advance(ms: number): unknown
}

/** One order, whose first charge gets no answer. */
export class Order {
  readonly name: { scope: string; key: string } = { scope: 'shop', key: randomUUID() }
  readonly id: string = identify(this.name.scope, this.name.key).id
  readonly charge: { id: string; effect: string } = { id: this.id, effect: 'charge' }
  readonly chargeId: string = `ch_${this.name.key}`
  readonly warnings: string[] = []
  readonly once: LiveOnce<unknown>
  calls = 0
  notice = ''
  /** Undefined: the effect has no `reconcile`. */
  says: (() => Reconciled<unknown> | Promise<Reconciled<unknown>>) | undefined

  constructor({ store, options }: Place, says?: Order['says']) {
    this.once = createOnce({ store, ...options, onEvent: ({ code }) => this.warnings.push(code) })
    this.says = says
  }

  handler(more: Partial<EffectOptions<null, unknown>> = {}): (op: LiveOp<unknown>) => Promise<unknown> {
    const call = () => {
      if (++this.calls === 1) throw Object.assign(new Error('no answer'), { status: 500 })
      return { id: this.chargeId }
    }
    const reconcile = this.says && (() => this.says?.() ?? stillUnknown())
    const options = { request: null, call, reconcile, settleAfterMs: SETTLE_MS, patienceMs: 0, ...more }
    return (op) => op.effect('charge', { delivery: 'at-most-once', ...options })
  }

  /** The result, or the error. */
  pay(once: LiveOnce<unknown> = this.once, more?: Partial<EffectOptions<null, unknown>>): Promise<unknown> {
    return once.run({ ...this.name, payload: null }, this.handler(more)).then(
      ({ value }) => value,
      (error: unknown) => error,
    )
  }

  /** Defines it as a job. The function lets a worker do what is due. */
  async asJob(): Promise<() => Promise<void>> {
    const kind = this.once.define(`pay-${this.name.key}`, { handler: this.handler() })
    await kind.run({ ...this.name, payload: null }).catch(() => {})
    return async () => {
      const worker = this.once.worker({ kinds: [kind] })
      await worker.start()
      await expect.poll(async () => (await this.shown()).unfinished, { timeout: 30_000 }).toSatisfy(isResting)
      await worker.stop()
    }
  }

  resolve(proof: Reconciled<unknown>, more: Partial<ResolveOptions> = {}): Promise<CheckedResolveAnswer> {
    const onNotice = ({ message }: { message: string }) => (this.notice = message)
    return this.once.admin.resolve(this.charge, proof, { ...ACT, checkEvidence: true, onNotice, ...more })
  }

  /** Reading the data adds an entry to the audit. */
  async shown(data = false): Promise<NonNullable<Awaited<ReturnType<LiveOnce<unknown>['admin']['show']>>>> {
    return (await this.once.admin.show(this.name, { data })) ?? expect.unreachable()
  }
}

function isResting(job: { leaseLeftMs: number | null; dueInMs: number | null } | null): boolean {
  return job === null || (job.leaseLeftMs === null && job.dueInMs !== 0)
}

export async function unknownOrder(
  place: Place,
  says?: Order['says'],
  more?: Partial<EffectOptions<null, unknown>>,
): Promise<Order> {
  const order = new Order(place, says)
  expect(await order.pay(order.once, more)).toMatchObject(UNKNOWN)
  return order
}

const down = () => Promise.reject(new Error('the provider is down'))

export function evidenceCases(open: () => Place): void {
  test('I11: "not applied" is refused until settleAfterMs has passed, also for the whole operation', async () => {
    const place = open()
    const order = await unknownOrder(place)
    await place.advance(SETTLE_MS / 2)
    expect(await order.resolve(notApplied())).toBe('againstEvidence')
    expect(order.notice).toMatch(
      /too early.*Wait until 20\d\d-.*settleAfterMs: 10 min.*no reconcile.*--against-evidence/s,
    )
    const whole = { id: order.id, wholeOperation: true }
    expect(await order.once.admin.resolve(whole, notApplied(), { ...ACT, checkEvidence: true })).toBe('againstEvidence')
    expect([await order.pay(), order.calls, (await order.shown()).audit]).toMatchObject([UNKNOWN, 1, []])
    await place.advance(SETTLE_MS / 2)
    expect([await order.resolve(notApplied()), await order.pay()]).toEqual(['resolved', { id: order.chargeId }])
  })

  test.for([true, false])('"not applied" replaces a contradicted result (checked: %s)', async (checkEvidence) => {
    const place = open()
    const order = await unknownOrder(place, stillUnknown)
    await place.advance(SETTLE_MS)
    expect(await order.resolve(found({ id: `invented_${order.id}` }))).toBe('resolved')
    order.says = notApplied
    expect(await order.pay()).toMatchObject(UNKNOWN)
    expect(await order.resolve(notApplied(), { checkEvidence })).toBe('resolved')
    expect([await order.pay(), order.calls]).toEqual([{ id: order.chargeId }, 2])
  })

  test('the intent already has the settings, and a call that a process is making is busy', async () => {
    const place = open()
    const running = [1, 2, 3].map(() => {
      const [order, gate] = [new Order(place, stillUnknown), new Gate()]
      return { order, gate, paid: order.pay(order.once, { call: () => gate.pass() }) }
    })
    await Promise.all(running.map(({ gate }) => gate.reached))
    for (const { order, gate, paid } of running) {
      const calls = [{ settleAfterMs: SETTLE_MS, hasReconcile: true, lastAnswer: null }]
      expect(await order.once.admin.evidence(order.name)).toMatchObject({ calls })
      expect(await order.resolve(found({ id: 'ch_early' }))).toBe('busy')
      gate.open()
      await paid
    }
  })

  test('a result is refused after reconcile said "not applied", even if it has failed since; an override is audited', async () => {
    const order = await unknownOrder(open(), notApplied)
    order.says = down
    await order.pay()
    const [invented, { steps }] = [found({ id: order.chargeId }), await order.shown()]
    expect(steps[0]?.evidence).toMatchObject({ lastAnswer: { kind: 'notApplied' }, proof: null })
    expect(await order.once.admin.evidence(order.charge, invented)).toMatchObject({
      objections: [{ code: 'contradicted' }],
    })
    expect(await order.resolve(invented)).toBe('againstEvidence')
    expect(await order.resolve(invented, { againstEvidence: true })).toBe('resolved')
    expect((await order.shown()).audit).toMatchObject([{ reason: 'against evidence (contradicted): ticket 7' }])
    expect(await order.pay()).toEqual({ id: order.chargeId })
  })

  test('an early "not applied" of reconcile objects to a result until settleAfterMs, and a later one for good', async () => {
    const place = open()
    const order = await unknownOrder(place, notApplied)
    const proof = found({ id: order.chargeId })
    expect([await order.resolve(proof), order.notice]).toEqual([
      'againstEvidence',
      expect.stringContaining('wait until'),
    ])
    await place.advance(SETTLE_MS)
    expect([await order.resolve(proof), await order.pay()]).toMatchObject(['resolved', UNKNOWN])
    expect(await order.resolve(proof)).toBe('againstEvidence')
  })

  test('the id of another charge is refused, and a result without an id says that it was not compared', async () => {
    const place = open()
    const [other, order] = [await unknownOrder(place), await unknownOrder(place)]
    expect(await other.resolve(found({ amount: 1, id: other.chargeId, card: { id: order.chargeId } }))).toBe('resolved')
    expect([await order.resolve(found({ id: other.chargeId })), order.notice]).toEqual([
      'againstEvidence',
      expect.stringContaining(other.id),
    ])
    expect(await order.once.admin.evidence(order.charge, found({ id: order.chargeId }))).toMatchObject({
      objections: [],
    })
    expect([await order.resolve(found({ id: null })), order.notice]).toEqual([
      'resolved',
      expect.stringContaining('no member `id`'),
    ])
  })

  test("a job waits 30 seconds, undo removes the proof, and a worker stores the provider's own result", async () => {
    const place = open()
    const order = new Order(place, stillUnknown)
    const work = await order.asJob()
    expect(await order.resolve(found({ id: 'ch_mistyped' }))).toBe('resolved')
    expect((await order.shown()).unfinished?.dueInMs).toSatisfy((ms: number) => ms > 5_000 && ms <= 30_000)
    expect(await order.once.admin.undo({ resolve: order.charge }, ACT)).toBe('undone')
    expect((await order.shown(true)).steps).toMatchObject([
      { state: 'unknown', result: undefined, evidence: { proof: null } },
    ])
    await order.resolve(found({ id: order.chargeId }))
    order.says = () => found({ id: order.chargeId, fee: 3 })
    await place.advance(30_000)
    await work()
    expect(await order.shown(true)).toMatchObject({ state: 'succeeded', outcome: `{"id":"${order.chargeId}","fee":3}` })
  })

  test.each([
    ['a result that the provider lacks', () => found({ id: randomUUID() }), notApplied],
    ['a result with another id', () => found({ id: randomUUID() }), () => found({ id: 'ch_real' })],
    ['a wrong "not applied"', notApplied, () => found({ id: 'ch_real' })],
  ])('%s waits for a person, even after the provider has fallen silent', async (_name, proof, says) => {
    const place = open()
    const order = new Order(place, stillUnknown)
    const work = await order.asJob()
    await place.advance(SETTLE_MS)
    expect(await order.resolve(proof())).toBe('resolved')
    order.says = says
    await place.advance(30_000)
    await work()
    const waiting = { state: 'unknown', dueInMs: null, reason: 'reconcile contradicts the proof of a person' }
    expect((await order.once.admin.unfinished()).find(({ id }) => id === order.id)).toMatchObject(waiting)
    order.says = stillUnknown
    await order.once.admin.redrive(order.name, ACT)
    await work()
    const evidence = { proof: { isContradicted: true } }
    expect([await order.shown(), order.calls]).toMatchObject([{ state: 'unknown', steps: [{ evidence }] }, 1])
  })

  test('"not applied" does not replace the result that a colleague has just found', async () => {
    const place = open()
    const order = await unknownOrder(place, stillUnknown)
    await place.advance(SETTLE_MS)
    await order.resolve(found({ id: order.chargeId }))
    expect([await order.resolve(notApplied()), await order.pay()]).toEqual(['againstEvidence', { id: order.chargeId }])
  })

  test("I11: if an undo takes back the webhook's proof, a wrong one after it is still checked", async () => {
    const order = await unknownOrder(open(), stillUnknown, { settleAfterMs: 0 })
    const { admin } = order.once
    const real = found({ id: order.chargeId })
    const webhook = () => admin.resolve(order.charge, real, { actor: 'provider', reason: 'webhook' })
    order.says = () => real
    await webhook()
    expect(await admin.undo({ resolve: order.charge }, ACT)).toBe('undone')
    await order.resolve(found({ id: randomUUID() }))
    expect(await order.pay()).toMatchObject({ ...UNKNOWN, message: expect.stringContaining('contradicts') })
    await webhook()
    expect([await order.pay(), order.calls]).toEqual([{ id: order.chargeId }, 1])
  })

  test('I11: in any order of a wrong proof, its undo, a retry and a webhook, one charge is made and stored', async () => {
    const place = open()
    for (let round = 0; round < 8; round++) {
      const order = await unknownOrder(place, stillUnknown, { settleAfterMs: 0 })
      const { admin } = order.once
      const real = found({ id: order.chargeId })
      const undoOwn = async () => {
        const { version, audit } = await order.shown()
        if (audit?.at(-1)?.actor === ACT.actor)
          await admin.undo({ resolve: order.charge }, { ...ACT, ifVersion: version })
      }
      // Each round trip lets the others get one statement further.
      const after = async (roundTrips: number, act: () => Promise<unknown>) => {
        for (let roundTrip = 0; roundTrip < roundTrips; roundTrip++) await place.store.jobs.find(order.id)
        await act()
      }
      const webhook = () => admin.resolve(order.charge, real, { actor: 'provider', reason: 'webhook' })
      order.says = () => real
      await Promise.all([
        order.resolve(round % 2 === 0 ? notApplied() : found({ id: randomUUID() })),
        after(round * 2, () => order.pay(order.once, { settleAfterMs: 0 })),
        after(14 - round, undoOwn),
        after((round * 5) % 16, webhook),
      ])
      expect([await order.pay(), order.calls]).toEqual([{ id: order.chargeId }, 1])
    }
  })

  test('an id that the provider has denied to another order stays free for its own', async () => {
    const place = open()
    const [other, order] = [await unknownOrder(place, stillUnknown), await unknownOrder(place)]
    await other.resolve(found({ id: order.chargeId }))
    expect(await order.resolve(found({ id: order.chargeId }))).toBe('againstEvidence')
    other.says = notApplied
    await other.pay()
    expect(await order.resolve(found({ id: order.chargeId }))).toBe('resolved')
  })

  test('a corrected proof ends a contradiction', async () => {
    const order = await unknownOrder(open(), stillUnknown)
    await order.resolve(found({ id: randomUUID() }))
    order.says = () => found({ id: order.chargeId })
    expect([await order.pay(), await order.pay()]).toMatchObject([UNKNOWN, UNKNOWN])
    expect([await order.resolve(notApplied()), order.notice]).toEqual([
      'againstEvidence',
      expect.stringContaining('took effect'),
    ])
    expect([await order.resolve(found({ id: order.chargeId })), await order.pay()]).toEqual([
      'resolved',
      { id: order.chargeId },
    ])
  })

  test.each(['found', 'notApplied'])(
    'the proof %s waits while reconcile fails, and holds if the provider cannot say',
    async (kind) => {
      const place = open()
      const order = await unknownOrder(place, down)
      await place.advance(SETTLE_MS)
      await order.resolve(kind === 'found' ? found({ id: order.chargeId }) : notApplied())
      expect(await order.pay()).toMatchObject(UNKNOWN)
      order.says = stillUnknown
      expect([await order.pay(), order.calls]).toEqual([{ id: order.chargeId }, kind === 'found' ? 1 : 2])
    },
  )

  test('a "not applied" allows one more call, and says nothing about that one', async () => {
    const place = open()
    const order = await unknownOrder(place, stillUnknown)
    await place.advance(SETTLE_MS)
    await order.resolve(notApplied())
    order.calls = 0
    await order.pay()
    await place.advance(SETTLE_MS)
    expect([await order.pay(), order.calls]).toMatchObject([UNKNOWN, 1])
  })

  test('a webhook during the check wins over "not applied"', async () => {
    const place = open()
    const [order, gate] = [await unknownOrder(place, stillUnknown), new Gate()]
    await place.advance(SETTLE_MS)
    await order.resolve(notApplied())
    order.says = () => gate.pass().then(notApplied)
    const paid = order.pay()
    await gate.reached
    expect(await order.once.admin.resolve(order.charge, found({ id: 'ch_webhook' }), ACT)).toBe('resolved')
    gate.open()
    expect([await paid, order.calls]).toEqual([{ id: 'ch_webhook' }, 1])
  })

  test("a webhook replaces a person's unchecked proof at once, and that person's undo does not take it back", async () => {
    const order = new Order(open(), stillUnknown)
    const work = await order.asJob()
    await order.resolve(found({ id: randomUUID() }))
    const providerKey = (await order.shown()).steps[0]?.providerKey ?? ''
    const webhook = { actor: 'provider', reason: 'webhook' }
    expect(await order.once.admin.resolve({ providerKey }, found({ id: order.chargeId }), webhook)).toBe('resolved')
    expect(await order.once.admin.undo({ resolve: order.charge }, ACT)).toBe('changed')
    await work()
    expect((await order.shown(true)).outcome).toBe(`{"id":"${order.chargeId}"}`)
  })

  test('"not applied" from a program is refused while the call may still arrive', async () => {
    const place = open()
    const order = await unknownOrder(place)
    const { admin } = order.once
    const providerKey = (await place.store.jobs.steps(order.id))[0]?.effect?.providerKey ?? ''
    for (const call of [order.charge, { providerKey }]) {
      expect(await admin.resolve(call, notApplied(), ACT)).toBe('againstEvidence')
      expect(await admin.resolve(call, notApplied(), { ...ACT, checkEvidence: false })).toBe('againstEvidence')
    }
    expect([await order.pay(), order.calls]).toMatchObject([UNKNOWN, 1])
    expect(order.warnings).toContain('act-refused')
    await place.advance(SETTLE_MS)
    expect(await admin.resolve({ providerKey }, notApplied(), ACT)).toBe('resolved')
    expect([await order.pay(), order.calls]).toEqual([{ id: order.chargeId }, 2])
  })

  test('without checkEvidence a contradiction is stored, with a warning', async () => {
    const order = await unknownOrder(open(), notApplied)
    expect(await order.once.admin.resolve(order.charge, found({ id: order.chargeId }), ACT)).toBe('resolved')
    expect([await order.pay(), order.warnings]).toEqual([
      { id: order.chargeId },
      expect.arrayContaining(['proof-against-evidence']),
    ])
  })

  type Perform = (order: Order, act: typeof ACT & { ifVersion: string | undefined }) => Promise<string>
  test.each<[string, string, Perform]>([
    ['resolve', 'resolved', (order, act) => order.resolve(found({ id: order.chargeId }), act)],
    ['resolve of a program', 'resolved', ({ once, charge }, act) => once.admin.resolve(charge, found(1), act)],
    [
      'resolve of the whole operation',
      'resolved',
      ({ once, id }, act) => once.admin.resolve({ id, wholeOperation: true }, found(1), act),
    ],
    [
      'finish',
      'queued',
      async ({ once, id }, act) => (await once.admin.finish({ id }, { job: 'pay', payload: 1 }, act)).answer,
    ],
    ['cancel', 'needsRetry', ({ once, id }, act) => once.admin.cancel({ id }, act)],
  ])(
    '%s is refused after an attempt that the operator has not seen, and only one of two acts on a version',
    async (_name, done, perform) => {
      const order = await unknownOrder(open(), stillUnknown)
      const stale = (await order.shown()).version
      await order.pay()
      expect([await perform(order, { ...ACT, ifVersion: stale }), (await order.shown()).audit]).toEqual(['changed', []])
      const ifVersion = (await order.shown()).version
      const answers = await Promise.all([1, 2].map(() => perform(order, { ...ACT, ifVersion })))
      expect([answers.filter((answer) => answer === done), (await order.shown()).audit?.length]).toEqual([[done], 1])
    },
  )

  test('the store itself refuses each act on another version', async () => {
    const place = open()
    const order = new Order(place)
    await order.asJob()
    const [{ jobs }, { id }, { version }] = [place.store, order, await order.shown()]
    const job = (await jobs.find(id)) ?? expect.unreachable()
    const act = { ...ACT, ifVersion: '0'.repeat(12) }
    const outcome = {
      token: randomUUID(),
      state: 'rejected',
      outcome: null,
      outcomeVersion: 1,
      retentionMs: 1_000,
    } as const
    expect([
      await resolveEffect(jobs, { id, name: 'charge' }, { state: 'notApplied' }, act),
      await resolveJob(jobs, { ...job, ...outcome }, { ...act, despiteCalls: true, final: false }),
      await redriveJob(jobs, id, act),
      await handOverJob(jobs, { id, token: job.token, kind: 'other', payload: '1' }, act),
      await cancelJob(jobs, { id, withRuns: false, outcome, act }),
    ]).toEqual(Array.from({ length: 5 }, () => 'busy'))
    expect(await order.once.admin.redrive({ id }, act)).toBe('changed')
    expect(await order.once.admin.redrive({ id }, { ...ACT, ifVersion: version })).toBe('redriven')
  })
}
