/** `kind.status` in each state of a job. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { EffectRefused, type LiveOp, rejected } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { ACT, CANCELLED, down, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { call } from '../ending/left.cases.ts'
import { afterRetention, workOn } from '../family/family.cases.ts'
import { DAY_MS, event } from '../wait/wait.cases.ts'
import { OWN_KEYS, pairOf } from './shared-scope.cases.ts'

type Op = LiveOp<unknown>

const PLAIN = { isCancelled: false, children: { total: 0, succeeded: 0, rejected: 0, unfinished: 0 } }
const NOT_FOUND = { state: 'notFound' }
const dueInMs: unknown = expect.any(Number)
const hold = (op: Op) => op.waitFor('go', { timeoutMs: DAY_MS, mayStay: true })

export function statusCases(open: () => Shop): void {
  test('the status follows a job from before its start until its purge', async () => {
    const [shop, gate] = [open(), new Gate()]
    const kind = shop.define(async (op) => {
      await gate.pass()
      op.emit({ percent: 50 })
      await hold(op)
      op.emit({ percent: 100 })
      return 'done'
    })
    const status = () => kind.status(shop.name)
    const unfinished = { ...PLAIN, failedAttempts: 0 }
    expect(await status()).toStrictEqual(NOT_FOUND)
    await kind.start(shop.job)
    expect(await status()).toStrictEqual({ ...unfinished, state: 'waiting', why: { cause: 'worker' } })
    const working = workOn(shop, kind)
    await gate.reached
    expect(await status()).toStrictEqual({ ...unfinished, state: 'running' })
    gate.open()
    await working
    const why = { cause: 'signal', name: 'go', dueInMs }
    expect(await status()).toStrictEqual({ ...unfinished, state: 'waiting', why, output: { percent: 50 } })
    await kind.signal(shop.name, 'go', null)
    await workOn(shop, kind)
    expect(await status()).toStrictEqual({ ...PLAIN, state: 'succeeded', value: 'done', output: { percent: 100 } })
    await shop.once.admin.erase(shop.name, ACT)
    expect(await status()).toStrictEqual({ ...PLAIN, state: 'succeeded', isUnavailable: true })
    await afterRetention(shop)
    expect(await status()).toStrictEqual(NOT_FOUND)
  })

  test.for<[string, (op: Op) => unknown, object]>([
    ['sleep', (op) => op.sleep('nap', DAY_MS), { dueInMs }],
    ['condition', (op) => op.waitUntil('made', () => false, { timeoutMs: DAY_MS, everyMs: DAY_MS }), {}],
  ])('the status of a job in a %s does not name the step', async ([cause, handler, more]) => {
    const shop = open()
    const kind = shop.define(handler)
    await kind.start(shop.job)
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toHaveProperty('why', { cause, ...more })
  })

  test('the status names a delay and a pause, but not who has paused', async () => {
    const shop = open()
    const kind = shop.define(() => {})
    await kind.start(shop.job, { delayMs: DAY_MS })
    expect(await kind.status(shop.name)).toHaveProperty('why', { cause: 'delay', dueInMs })
    await passTime(shop.once, DAY_MS)
    await shop.once.admin.pause({ kind: kind.name }, ACT)
    expect(await kind.status(shop.name)).toHaveProperty('why', { cause: 'paused' })
  })

  test('the status names a limit', async () => {
    const [shop, gate] = [open(), new Gate()]
    const kind = shop.define(() => gate.pass(), { limit: { perScope: 1 } })
    await kind.start({ ...shop.job, key: `first-${shop.name.key}` })
    const working = workOn(shop, kind)
    await gate.reached
    await kind.start(shop.job)
    const status = await kind.status(shop.name).finally(gate.open)
    await working
    expect(status).toHaveProperty('why', { cause: 'limit' })
  })

  test('the status counts failed attempts, and has neither their error nor the output of their step', async () => {
    const shop = open()
    const failing = (op: Op) => op.memo('try', () => Promise.resolve(op.emit('half')).then(down))
    const kind = shop.define(failing, { failuresMax: 2, backoff: { minMs: 600_000, maxMs: 600_000 } })
    await kind.start(shop.job)
    await workOn(shop, kind)
    const why = { cause: 'retry', dueInMs }
    expect(await kind.status(shop.name)).toStrictEqual({ ...PLAIN, state: 'waiting', why, failedAttempts: 1 })
    await passTime(shop.once, DAY_MS)
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toStrictEqual({ ...PLAIN, state: 'parked', failedAttempts: 2 })
  })

  test('the status shows a cancel before its compensation has ended', async () => {
    const shop = open()
    const kind = shop.define(shop.order(hold))
    await kind.start(shop.job)
    await workOn(shop, kind)
    await kind.cancel(shop.name)
    expect(await kind.status(shop.name)).toMatchObject({ state: 'waiting', isCancelled: true })
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toStrictEqual({ ...PLAIN, ...CANCELLED, isCancelled: true })
  })

  test('the status has a long value whole, also if later rows have none', async () => {
    const shop = open()
    const long = { text: 'x'.repeat(40_000) }
    const kind = shop.define(async (op) => {
      await op.memo('write', () => ['first', long].forEach((value) => op.emit(value)))
      await hold(op)
    })
    await kind.start(shop.job)
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toHaveProperty('output', long)
  })

  test('the status counts the children while some are unfinished', async () => {
    const shop = open()
    const part = shop.once.define(`part-${shop.name.key}`, {
      handler: (op: Op, how: string): unknown => (how === 'hold' ? hold(op) : how === 'no' ? rejected('no') : how),
    })
    const kind = shop.define((op) => op.startChildren('parts', part, ['a', 'b', 'no', 'hold']).then(() => hold(op)))
    await kind.start(shop.job)
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toHaveProperty('children', { ...PLAIN.children, total: 4, unfinished: 4 })
    await workOn(shop, part)
    const children = { total: 4, succeeded: 2, rejected: 1, unfinished: 1 }
    expect(await kind.status(shop.name)).toHaveProperty('children', children)
    await kind.signal(shop.name, 'go', null)
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toMatchObject({ state: 'succeeded', children })
  })

  test("the status hides a provider's refusal, and follows the redrive", async () => {
    const shop = open()
    const refusal = new EffectRefused('mail', { status: 400, codes: ['account_closed'] })
    let runs = 0
    const kind = shop.define(() => (runs++ === 0 ? Promise.reject(refusal) : 'sent'))
    await kind.start(shop.job)
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toStrictEqual({ ...PLAIN, state: 'rejected', rejection: { code: 'REFUSED' } })
    await shop.once.admin.redrive(shop.name, ACT)
    expect(await kind.status(shop.name)).toMatchObject({ state: 'waiting' })
    await workOn(shop, kind)
    expect(await kind.status(shop.name)).toMatchObject({ value: 'sent' })
  })

  test('the status is that of the newest run of latest', async () => {
    const [shop, gate] = [open(), new Gate()]
    const kind = shop.once.define(`sync-${shop.name.key}`, {
      key: () => 'a',
      handler: (op: Op, number: number) => call('ping')(op).then(() => gate.pass().then(() => number)),
    })
    await kind.add(1, { whenExists: 'latest' })
    const working = workOn(shop, kind)
    await gate.reached
    await kind.add(2, { whenExists: 'latest' })
    const status = await kind.status('a').finally(gate.open)
    await working
    expect(status).toHaveProperty('why', { cause: 'older-run' })
    await passTime(shop.once, 60_000)
    await workOn(shop, kind)
    expect(await kind.status('a')).toMatchObject({ value: 2 })
  })

  test('the status reads the job of a kind that shares the scope, and no other record', async () => {
    const shop = open()
    const handler = (op: Op) => Promise.resolve(op.emit('half')).then(() => 'whole')
    const [usual, urgent] = pairOf(shop, { encryption: null }, { ...OWN_KEYS, handler })
    await urgent.add('a')
    await workOn(shop, urgent)
    await shop.once.transaction({ ...usual.job('b'), payload: null }, () => 'secret')
    expect(await usual.status('a')).toMatchObject({ value: 'whole', output: 'half' })
    const stranger = shop.define(handler, { encryption: null })
    expect([await usual.status('b'), await stranger.status(urgent.job('a'))]).toEqual([NOT_FOUND, NOT_FOUND])
  })

  test('status is refused in a guarded transaction', async () => {
    const shop = open()
    const kind = shop.define(() => {})
    await expect(shop.once.transaction(event(), () => kind.status('a'))).rejects.toThrow(`${kind.name}.status`)
  })

  test('outcomes and follow read the newest run of a key of latest, as status does', async () => {
    const shop = open()
    const sync = shop.once.define(`sync-${shop.name.key}`, {
      key: (_version: number) => 'same',
      handler(op, version) {
        op.emit(version)
        return version
      },
    })
    await sync.add(1, { whenExists: 'latest' })
    await workOn(shop, sync)
    await sync.add(2, { whenExists: 'latest' })
    expect(await sync.outcomes(['same'])).toBeUndefined()
    const followed = Array.fromAsync(sync.follow('same'))
    await workOn(shop, sync)
    expect(await followed).toMatchObject([{ value: 2 }, { type: 'end', value: 2 }])
    expect([await sync.outcomes(['same']), await sync.status('same')]).toMatchObject([[{ value: 2 }], { value: 2 }])
  })
}
