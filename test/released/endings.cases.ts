/** Refused work, the calls that a rejection leaves, and open calls, since release 0.4.0. */
import { expect, test } from 'vitest'
import { type CallContext, type LiveOnce, type LiveOp, notApplied, rejected } from '../../src/index.ts'
import { ACT, accounted, again, charged, jobOf, keyed, type Loaded, named, operation, refunded } from './shop.ts'

export function endingCases(by: () => LiveOnce<unknown>, suffix: string): void {
  const listedAs = async (name: string) =>
    (await by().admin.refused()).find(({ kind }) => kind === name + suffix)?.state

  test.for(['unread', 'read'])('a refused job is listed as %s, and runs again after a redrive', async (name) => {
    const payloads: unknown[] = []
    const { kind, work } = jobOf(by(), name + suffix, (_op, payload) => payloads.push(payload))
    await work()
    expect([await listedAs(name), payloads]).toEqual([name, []])
    await by().admin.redrive(named(kind.name), ACT)
    await work()
    expect([await listedAs(name), payloads]).toEqual([undefined, [1]])
  })

  test('the new run of a refused job runs once, and the key keeps its rejection', async () => {
    const payloads: unknown[] = []
    const { kind, work } = jobOf(by(), `rerun${suffix}`, (_op, payload) => payloads.push(payload))
    await work()
    expect(await kind.run(operation(kind.name, 1))).toMatchObject({ rejection: { effect: 'ship', status: 400 } })
    expect([await listedAs('rerun'), payloads]).toEqual([undefined, [1]])
  })

  test('a half-done refused job does not run again, and its charge is listed', async () => {
    expect(await listedAs('half-done')).toBe('half-done')
    expect(await by().admin.redrive(named(`half-done${suffix}`), ACT)).toBe('notFound')
    expect(await accounted(by(), `half-done${suffix}`)).toMatchObject([{ effect: 'charge', cause: 'refused' }])
  })

  test.for([
    ['refused-call', 'ship', 'succeeded'],
    ['refused-refund', 'refund', 'rejected'],
  ] as const)('the job %s is parked, and a redrive sends its call with a new key', async ([name, effect, end]) => {
    const sent: string[] = []
    const handler = async (op: LiveOp<unknown>) => {
      const send = (_: null, { idempotencyKey }: CallContext) => sent.push(idempotencyKey)
      await charged(op)
      if (effect === 'ship') return await keyed(op, effect, send)
      op.onRejected('refund', () => refunded(op, send))
      return rejected('sold out')
    }
    const { kind, work } = jobOf(by(), name + suffix, handler, { whenRefused: 'park' })
    expect(await work()).toBe('parked')
    const refused = (await by().admin.show(named(kind.name)))?.steps.find((step) => step.name === effect)
    expect(refused).toMatchObject({ state: 'refused', providerKey: expect.any(String) })
    await by().admin.redrive(named(kind.name), ACT)
    expect([await work(), sent.length]).toEqual([end, 1])
    expect(sent).not.toContain(refused?.providerKey)
  })

  test('a stored refusal has the id of the declined payment', async () => {
    const { outcome } = jobOf(by(), `declined${suffix}`, (op) => keyed(op, 'charge').catch(({ refusal }) => refusal))
    expect(await outcome()).toMatchObject({ value: { status: 402, id: 'pi_2' } })
  })

  test('the charge of a cancelled job is listed with its kind', async () => {
    const kind = `left${suffix}`
    expect(await accounted(by(), kind)).toMatchObject([{ effect: 'charge', cause: 'cancelled', kind }])
  })

  test('a continued compensation lists the charge with the cause of its rejection', async () => {
    const { kind, work } = jobOf(by(), `grounds${suffix}`, async (op) => {
      await op.transaction('seat', again)
      op.onRejected('release', () => {})
      await charged(op)
      await keyed(op, 'ship').catch(() => {})
    })
    expect(await work()).toBe('rejected')
    expect(await accounted(by(), kind.name)).toMatchObject([{ effect: 'charge', cause: 'refused' }])
  })

  test("an operator's rejection lists the charge, but not a call that was stored with `mayStay`", async () => {
    await by().admin.resolve({ ...named(`mailed${suffix}`), wholeOperation: true, final: true }, notApplied(), ACT)
    expect(await accounted(by(), `mailed${suffix}`)).toMatchObject([{ effect: 'charge', cause: 'resolved' }])
  })
}

export function openCallCases(loaded: () => Loaded): void {
  test('a call that got only 429 is not sent after a cancel', async () => {
    const { once } = loaded()
    let calls = 0
    const { work } = jobOf(once, 'throttled', (op) => keyed(op, 'charge', () => ++calls))
    await once.admin.cancel(named('throttled'), ACT)
    expect([await work(), calls]).toEqual(['rejected', 0])
  })

  test('a call that a cancel has withheld waits for a person, and is never sent', async () => {
    const { once } = loaded()
    let calls = 0
    const { work } = jobOf(once, 'withheld', (op) => keyed(op, 'charge', () => ++calls))
    expect(await work()).toBe('unknown')
    await once.admin.resolve({ ...named('withheld'), effect: 'charge' }, notApplied(), ACT)
    // The job would wait 30 seconds after this proof.
    await once.admin.redrive(named('withheld'), ACT)
    expect([await work(), calls]).toEqual(['rejected', 0])
  })

  test('a call is listed if it is repeated after too early a "not applied"', async () => {
    const { once } = loaded()
    const letter = { request: { to: 'Ada' }, delivery: 'at-most-once', call: () => 'posted' } as const
    expect(await once.run(operation('too-early'), (op) => op.effect('post', letter))).toMatchObject({ value: 'posted' })
    expect(await accounted(once, 'too-early')).toMatchObject([{ effect: 'post', applied: false }])
  })

  test('a job continues with a changed request that an operator has accepted', async () => {
    const { outcome } = jobOf(loaded().once, 'changed', (op) =>
      op.effect('charge', { request: 'new', delivery: 'keyed', call: again }),
    )
    expect(await outcome()).toMatchObject({ value: { id: 'ch_1' } })
  })
}
