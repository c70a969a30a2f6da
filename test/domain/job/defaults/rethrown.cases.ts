/** The package never goes past a change that a handler has made in reaction to a failure. */
import { expect, test, vi } from 'vitest'
import { ACT, DOWN } from '../cancel/cancel.cases.ts'
import { MINUTE_MS, type Op, type RunningShop } from './running.ts'

type Reaction = (shop: RunningShop, op: Op) => Promise<unknown>

const PARKED = 'it has changed something after the failure of step "book"'
const CHANGES: [string, Reaction][] = [
  ['transaction', (shop, op) => shop.write(op, 'back')],
  ['keyed call', (shop, op) => shop.keyed(op, 'back')],
]

/** Books and ships. The booking fails so often, and the handler reacts and throws that error again. */
function booking(shop: RunningShop, react: Reaction, failures = 1, type: 'transaction' | 'memo' = 'transaction') {
  let tries = 0
  return async (op: Op) => {
    try {
      await op[type]('book', () => (++tries <= failures ? Promise.reject(DOWN) : shop.apply('book')))
    } catch (error) {
      await react(shop, op)
      throw error
    }
    await shop.write(op, 'ship')
    await op.sleep('rest', 1)
  }
}

async function redrive(shop: RunningShop): Promise<string> {
  const notices: string[] = []
  await shop.once.admin.redrive(shop.name, { ...ACT, onNotice: ({ message }) => void notices.push(message) })
  await shop.pass(MINUTE_MS)
  return notices.join()
}

export function rethrownCases(open: () => RunningShop): void {
  test.for(CHANGES.flatMap((change) => [false, true].map((unordered) => [...change, unordered] as const)))(
    'I12: a %s after a failure parks the job at once, and only a redrive runs the step (case %#)',
    async ([, react, unordered]) => {
      const shop = open()
      await shop.begin(booking(shop, react), { unordered })
      expect([await shop.state(), await shop.reason()]).toEqual(['parked', PARKED])
      await shop.pass(60 * MINUTE_MS)
      expect(shop.done).toEqual(['back'])
      expect(await redrive(shop)).toContain('runs that step after its compensation')
      expect([await shop.state(), shop.done]).toEqual(['succeeded', ['back', 'book', 'ship']])
    },
  )

  test('a failed memo parks its job in the same way, and a bulk redrive warns of it', async () => {
    const shop = open()
    await shop.begin(booking(shop, (_, op) => shop.write(op, 'back'), 1, 'memo'))
    expect([await shop.state(), await shop.reason()]).toEqual(['parked', PARKED])
    if (shop.store.bulk === undefined) return
    const dryRun = await shop.once.admin.bulk('redrive', { of: 'operations' }, { ...ACT, dryRun: true })
    expect(dryRun.message).toContain('after its compensation')
  })

  test('a step that fails again after its redrive parks the job again, and is not compensated twice', async () => {
    const shop = open()
    await shop.begin(booking(shop, (_, op) => shop.write(op, 'back'), 2))
    await redrive(shop)
    expect([await shop.reason(), shop.done]).toEqual([PARKED, ['back']])
    await redrive(shop)
    expect([await shop.state(), shop.done]).toEqual(['succeeded', ['back', 'book', 'ship']])
  })

  test('I12: the step does not run if the write that parks its job is lost', async () => {
    const shop = open()
    vi.spyOn(shop.store.jobs, 'release').mockRejectedValueOnce(new Error('stands for a crash'))
    await shop.begin(booking(shop, (_, op) => shop.write(op, 'back')))
    await (await shop.store.wiper?.())?.endLeases()
    await shop.pass(MINUTE_MS)
    expect([await shop.reason(), shop.done]).toEqual([PARKED, ['back']])
  })

  test.for<[string, Reaction]>([
    ['an at-least-once call', (shop, op) => shop.alert(op)],
    ['a call with mayStay', (shop, op) => shop.keyed(op, 'alert', { mayStay: true })],
    ['a memo and a call', (shop, op) => op.memo('at', () => 1).then(() => shop.alert(op))],
  ])('after %s the step is retried, and the job ends', async ([, react]) => {
    const shop = open()
    await shop.begin(booking(shop, react, 2))
    await shop.pass(10 * MINUTE_MS)
    await shop.pass(10 * MINUTE_MS)
    await shop.pass(10 * MINUTE_MS)
    expect([await shop.state(), shop.done]).toEqual(['succeeded', ['alert', 'book', 'ship']])
  })

  test.for<[string, Reaction, boolean]>([
    ['back', (shop, op) => shop.write(op, 'back'), true],
    ['alert', (shop, op) => shop.alert(op), false],
  ])('a given-up call that "%s" has followed lets its job end after a redrive', async ([name, react, isWarned]) => {
    const shop = open()
    let isDown = true
    const call = () => (isDown ? Promise.reject(DOWN) : shop.apply('model'))
    await shop.begin(async (op) => {
      try {
        await op.effect('model', { request: null, delivery: 'at-least-once', attemptsMax: 1, call })
      } catch (error) {
        await react(shop, op)
        throw error
      }
      await shop.write(op, 'ship')
    })
    isDown = false
    expect((await redrive(shop)).includes('after its compensation')).toBe(isWarned)
    expect([await shop.state(), shop.done]).toEqual(['succeeded', [name, 'model', 'ship']])
  })

  test('a refusal that is thrown again after a transaction rejects the job', async () => {
    const shop = open()
    await shop.begin((op) =>
      shop.keyed(op, 'charge', { call: () => Response.json({}, { status: 402 }) }).catch(async (error: unknown) => {
        await shop.write(op, 'decline')
        throw error
      }),
    )
    expect([await shop.state(), shop.done]).toEqual(['rejected', ['decline']])
  })
}
