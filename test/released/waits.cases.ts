/** Waits and signals, since release 0.4.0. Today's handlers ask for other times, so only the stored deadlines give these results. */
import { expect, test } from 'vitest'
import type { LiveOnce } from '../../src/index.ts'
import { accounted, charged, DAY_MS, jobOf, named, refunded } from './shop.ts'

const PAYMENT = { timedOut: false, value: { id: 'pi_1' } }

export function waitCases(by: () => LiveOnce<unknown>, suffix: string): void {
  function checkoutOf(name: string, timeoutMs: number) {
    const job = jobOf(by(), name + suffix, (op) => op.waitFor('paid', { timeoutMs }))
    return { ...job, pay: (id: string) => job.kind.signal(named(name + suffix), 'paid', { id }) }
  }

  test('a job waits until it gets its signal', async () => {
    const { work, pay, outcome } = checkoutOf('waiting', 0)
    expect([await work(), await pay('pi_1'), await work()]).toEqual(['processing', 'delivered', 'succeeded'])
    expect(await outcome()).toMatchObject({ value: PAYMENT })
  })

  test('a wait times out at its stored deadline', async () => {
    const { work, outcome } = checkoutOf('overdue', DAY_MS)
    expect(await work()).toBe('succeeded')
    expect(await outcome()).toMatchObject({ value: { timedOut: true } })
  })

  test.for([
    ['signalled', 'other', PAYMENT],
    ['early', 'other', PAYMENT],
    ['helped', 'disputed', PAYMENT],
    ['timed-out', 'timedOut', { timedOut: true }],
  ] as const)('the %s job keeps the end of its wait, and a second payment gets `%s`', async ([name, answer, value]) => {
    const { work, pay, outcome } = checkoutOf(name, DAY_MS)
    expect([await pay('pi_2'), await work()]).toEqual([answer, 'succeeded'])
    expect(await outcome()).toMatchObject({ value })
  })

  test.for([
    ['sleeping', 0, 'processing'],
    ['rested', DAY_MS, 'succeeded'],
    ['woken', DAY_MS, 'succeeded'],
  ] as const)('the %s job keeps the time of its sleep', async ([name, ms, state]) => {
    expect(await jobOf(by(), name + suffix, (op) => op.sleep('rest', ms)).work()).toBe(state)
  })

  test('a signal that its job never read is listed', async () => {
    expect(await accounted(by(), `deaf${suffix}`)).toMatchObject([{ effect: 'paid#signal', cause: 'signal' }])
  })

  test('a signal that came after a cancel is still too late during the compensation', async () => {
    let refunds = 0
    const { kind, work } = jobOf(by(), `late${suffix}`, async (op) => {
      await charged(op)
      op.onRejected('refund', () => refunded(op, () => ++refunds))
    })
    expect(await kind.signal(named(kind.name), 'paid', PAYMENT.value)).toBe('ended')
    expect([await work(), refunds]).toEqual(['rejected', 1])
  })
}
