/** A worker never stores a success without its result. */
import { expect, test } from 'vitest'
import { MINUTE_MS, type Op, type RunningShop } from './running.ts'

const IMAGE = 'A'.repeat(400_000)
const LIMIT = 8 * 1_048_576

export function resultCases(open: () => RunningShop): void {
  test.for<[string, (op: Op) => unknown]>([
    ['handler', () => IMAGE],
    ['call', (op) => op.effect('draw', { request: null, delivery: 'at-least-once', call: () => IMAGE })],
    ['transaction', (op) => op.transaction('draw', () => IMAGE)],
  ])('a job keeps the 400 kB that its %s returns', async ([, handler]) => {
    const shop = open()
    const kind = await shop.begin(handler)
    expect(await kind.run(shop.job)).toEqual({ state: 'succeeded', value: IMAGE, replayed: true })
  })

  test('a job keeps a result at the limit', async () => {
    const shop = open()
    const kind = await shop.begin((op) => op.transaction('draw', () => 'A'.repeat(LIMIT - 2)))
    expect((await kind.run(shop.job)).value).toHaveLength(LIMIT - 2)
  })

  test('a larger result parks the job at once, and its redrive repeats no step', async () => {
    const shop = open()
    let bytes = LIMIT
    const kind = await shop.begin((op) => shop.write(op, 'pay').then(() => 'A'.repeat(bytes)))
    expect([await shop.state(), await shop.reason()]).toEqual(['parked', 'OUTCOME_TOO_LARGE'])
    expect(shop.warnings.find(({ code }) => code === 'job-parked')?.message).toContain('jobPayloadBytesMax')
    bytes = 1
    await shop.once.admin.redrive(shop.name, { actor: 'ada', reason: 'smaller' })
    await shop.pass(MINUTE_MS)
    expect([(await kind.run(shop.job)).value, shop.done]).toEqual(['A', ['pay']])
  })
}
