/** Pauses, limits, the order of runs and the retention of jobs, since release 0.4.0. */
import { expect, test } from 'vitest'
import { identify } from '../../src/domain/operation/identity.ts'
import { ACT, brokerWith, DAY_MS, jobOf, keyed, type Loaded, named, received } from './shop.ts'

export function controlCases(loaded: () => Loaded): void {
  const plain = (name: string, options?: object) => jobOf(loaded().once, name, () => {}, options)

  test('a kind is paused until a resume, or until the end of its pause', async () => {
    const { work } = plain('paused')
    expect([await work(), await plain('paused-briefly').work()]).toEqual(['processing', 'succeeded'])
    await loaded().once.admin.resume({ kind: 'paused' }, ACT)
    expect(await work()).toBe('succeeded')
  })

  test('a consumer and a listener are paused until a resume', async () => {
    const { once } = loaded()
    const consume = () => received(brokerWith('paused'), 'paused', once)
    expect(await consume()).toEqual([])
    await once.admin.resume({ consumer: 'paused' }, ACT)
    expect(await consume()).toMatchObject([{ id: 'paused' }])
    expect(await once.admin.resume({ listener: 'mail' }, ACT)).toBe('resumed')
  })

  test("a limited kind continues after its provider's Retry-After", async () => {
    const { work } = jobOf(loaded().once, 'limited', (op) => keyed(op, 'charge', () => 'charged'), {
      limit: { perSecond: 100 },
    })
    expect(await work()).toBe('succeeded')
  })

  test("a killed worker's place in a limited kind is free", async () => {
    expect(await plain('placed', { limit: { concurrency: 1 } }).work()).toBe('succeeded')
  })

  test.for([
    ['replaced', 'CANCELLED', ['released', 2]],
    ['outdated', 'REPLACED', [2]],
  ] as const)('the %s run ends with %s and the newer one follows', async ([name, code, expected]) => {
    const done: unknown[] = []
    const { work, outcome } = jobOf(loaded().once, name, async (op, payload) => {
      await op.transaction('seat', () => done.push(payload))
      if (name === 'replaced') op.onRejected('release', () => done.push('released'))
    })
    await work()
    await jobOf(loaded().once, name, (_op, payload) => done.push(payload), { version: 2 }).work()
    expect(done).toEqual(expected)
    expect(await outcome()).toMatchObject({ rejection: { code } })
  })

  test('a job has the retention of its kind, which this process does not define', async () => {
    const { id } = identify(named('retained').scope, named('retained').key)
    const evidence = await loaded().store.evidence?.()
    expect(await evidence?.runs(id)).toEqual([{ kind: 'retained', retentionMs: 90 * DAY_MS }])
  })
}
