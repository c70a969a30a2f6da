/** Which calls are in doubt after `restored`. The provider's record stands for the lost window. */

import { expect, onTestFinished, test } from 'vitest'
import type { RestoredOptions } from '../../../src/admin/repair/restored.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, found, type JobMessage, type LiveOp, notApplied, rejected } from '../../../src/index.ts'
import { ACT } from '../../adapters/stores/postgres/moves.ts'
import { rewind } from '../../domain/schedule/stored/rewind.ts'
import { eventually } from '../../support/eventually.ts'
import { readsKey } from '../../support/reads-key.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR
type Op = LiveOp<unknown>
type Way = 'keyed' | 'keyed with reconcile' | 'reconciled' | 'at-most-once' | 'at-least-once'

/** A migrated database that goes when the test ends. */
export interface Database {
  readonly store: unknown
  /** The kind and state of each job, sorted. */
  states(): Promise<string[]>
  /** Moves the start of each job and step into the past. */
  age(ms: number): Promise<unknown>
  endWaits(): Promise<unknown>
  moveSchedules(at: string): Promise<unknown>
  /** A stopped worker's session would count as one at work. */
  forgetSessions?(): Promise<unknown>
}

/** The hour that ended `agoMs` ago. */
export const lost = (agoMs: number = HOUR): RestoredOptions => ({
  ...ACT,
  fromMs: Date.now() - agoMs - HOUR,
  toMs: Date.now() - agoMs,
})

function sceneOn(database: Database) {
  const once = createOnce({ store: database.store as Store<unknown>, quiet: true })
  onTestFinished(() => once.close())
  const calls: string[] = []
  const applied = new Set<string>()
  const send = (op: Op, name: string, way: Way = 'at-most-once') =>
    op.effect<string, { id: string }>(name, {
      request: name,
      delivery: way === 'keyed with reconcile' ? 'keyed' : way,
      provider: 'stripeV1',
      call: readsKey(() => ({ id: `call-${calls.push(name)}` })),
      ...(way.includes('reconcile') && { reconcile: () => (applied.has(name) ? found({ id: 'old' }) : notApplied()) }),
    } as never)
  const restore = async (agoMs?: number) => {
    await database.forgetSessions?.()
    const plan = await once.admin.restored({ ...lost(agoMs), confirm: true })
    expect(plan.answer).toBe('restored')
    return plan
  }
  return {
    database,
    once,
    calls,
    applied,
    send,
    restore,
    states: () => database.states(),
    drain: () => once.work({ forMs: 10_000 }),
  }
}

export function restoredTests(open: () => Promise<Database>): void {
  const scene = async () => sceneOn(await open())

  test.for<[Way, number, boolean, number, string]>([
    ['keyed', HOUR, true, 1, 'succeeded'],
    ['keyed', DAY, true, 0, 'unknown'],
    ['keyed with reconcile', DAY, true, 0, 'succeeded'],
    ['keyed with reconcile', DAY, false, 1, 'succeeded'],
    ['reconciled', HOUR, true, 0, 'succeeded'],
    ['reconciled', HOUR, false, 1, 'succeeded'],
    ['reconciled', 0, false, 0, 'unknown'],
    ['at-most-once', HOUR, true, 0, 'unknown'],
    ['at-least-once', DAY, true, 1, 'succeeded'],
  ])(
    'a call without a step (%s, %i ms after the window, applied: %s) is made %i times, and its job is %s',
    async (row) => {
      const [way, agoMs, isApplied, count, state] = row
      const { once, calls, applied, send, restore, states, drain } = await scene()
      await once.define('pay', { key: () => 'order', handler: (op: Op) => send(op, 'charge', way) }).add(null)
      if (isApplied) applied.add('charge')
      await restore(agoMs)
      await drain()
      expect([calls.length, await states()]).toEqual([count, [`pay ${state}`]])
    },
  )

  test('a call that is stored as not applied is in doubt again, and a person decides', async () => {
    const { once, calls, send, restore, states, drain } = await scene()
    await once.define('pay', { key: () => 'order', handler: (op: Op) => send(op, 'charge') }).add(null)
    await restore()
    await drain()
    const id = (await once.admin.unfinished())[0]?.id ?? ''
    const deny = async () => {
      await once.admin.resolve({ id, effect: 'charge' }, notApplied(), { ...ACT, againstEvidence: true })
      await once.admin.redrive({ id }, ACT)
    }
    await deny()
    await restore()
    await drain()
    expect([calls, await states()]).toEqual([[], ['pay unknown']])
    await deny()
    await drain()
    expect([calls, await states()]).toEqual([['charge'], ['pay succeeded']])
  })

  test('a further run with the same window keeps what a person has decided since, and takes in new jobs', async () => {
    const { database, once, calls, send, states, drain } = await scene()
    const pay = once.define('pay', { key: (name: string) => name, handler: (op: Op, name) => send(op, name) })
    const window = { ...lost(), confirm: true }
    await pay.add('decided')
    await once.admin.restored(window)
    await drain()
    const id = (await once.admin.unfinished())[0]?.id ?? ''
    await once.admin.resolve({ id, effect: 'decided' }, notApplied(), ACT)
    await once.admin.redrive({ id }, ACT)
    await pay.add('replayed')
    await database.forgetSessions?.()
    expect(await once.admin.restored(window)).toMatchObject({ answer: 'restored' })
    await drain()
    expect([calls, await states()]).toEqual([['decided'], ['pay succeeded', 'pay unknown']])
  })

  test('after a second restore, a key has the age of the first window', async () => {
    const { once, calls, send, restore, drain } = await scene()
    await once.define('pay', { key: () => 'order', handler: (op: Op) => send(op, 'charge', 'keyed') }).add(null)
    await restore(DAY)
    await restore(HOUR)
    await drain()
    expect(calls).toEqual([])
  })

  test('children, their children and refunds inherit the doubt, and new work has none', async () => {
    const { once, calls, applied, send, restore, states, drain } = await scene()
    const refund = once.defineRefund('refund', { handler: (op) => send(op, 'refund') })
    const mail = once.define('mail', { key: (to: string) => to, handler: (op: Op, to) => send(op, to) })
    const payout = once.define('payout', {
      handler: (op: Op, to: string) => op.transaction('mail', () => mail.add(to, { whenExists: 'latest' })),
    })
    const payroll = once.define('payroll', {
      key: () => 'march',
      async handler(op: Op) {
        await op.startChildren('payouts', payout, ['ann', 'bob'])
      },
    })
    const order = once.define('order', {
      key: () => 'order',
      async handler(op: Op) {
        const call = readsKey(() => ({ id: 'ch_1' }))
        await op.effect('charge', { request: null, delivery: 'keyed', provider: 'stripeV1', call, undo: refund })
        return rejected('sold out')
      },
    })
    applied.add('charge')
    await Promise.all([payroll.add(null), order.add(null)])
    await restore()
    await mail.add('new')
    await drain()
    expect(calls).toEqual(['new'])
    const unknown = (await states()).filter((job) => job.endsWith('unknown'))
    expect(unknown).toEqual(['mail unknown', 'mail unknown', 'refund unknown'])
  })

  test.for([
    ['before the window', DAY, ['ann']],
    ['again after it', 0, []],
  ] as const)(
    'a child without a key repeats its key only if it is the same: parent started %s',
    async ([, age, made]) => {
      const { database, once, calls, send, restore, drain } = await scene()
      const payout = once.define('payout', { handler: (op: Op, to: string) => send(op, to, 'keyed') })
      const handler = async (op: Op) => (await op.startChildren('payouts', payout, ['ann'])).length
      await once.define('payroll', { key: () => 'march', handler }).add(null)
      await database.age(age)
      await restore()
      await drain()
      expect(calls).toEqual(made)
    },
  )

  // A waiting event keeps its id, and so its job has the same provider key. The events of a repeated step may have changed.
  test.for<[Way, string[]]>([
    ['at-most-once', ['new']],
    ['keyed', ['new', 'waiting']],
  ])('the %s calls for waiting events, and for those of a job in doubt, are in doubt', async ([way, made]) => {
    const { once, calls, send, restore, states } = await scene()
    const ship = once.define('ship', {
      handler: (op: Op, { body }: JobMessage<string | number>) => send(op, `${body}`, way),
    })
    const emit = (key: string) =>
      once.transaction({ scope: 's', key, payload: null }, ({ outbox }) => outbox.add({ topic: 'paid', payload: key }))
    const pay = once.define('pay', {
      key: () => 'order',
      handler: (op: Op) =>
        op.transaction('book', async ({ outbox }) => {
          // More than the links of a step hold.
          for (let n = 0; n < 22; n++) await outbox.add({ topic: 'paid', payload: n })
        }),
    })
    await Promise.all([emit('waiting'), pay.add(null)])
    expect(await restore()).toMatchObject({ messages: 1 })
    await once.listen({ ship: { topics: ['paid'], job: ship } })
    await once.work()
    await emit('new')
    const ended = async () => (await states()).filter((job) => /^ship (unknown|succeeded)/.test(job))
    await eventually('all jobs have ended', async () => (await ended()).length === 24)
    expect(calls.sort()).toEqual(made)
  })

  test('a key that the lost call may not have had is shown nowhere, and is kept for the next call', async () => {
    const { database, once, restore, states } = await scene()
    const sent: string[] = []
    const mail = once.define('mail', {
      handler: (op: Op, _message: JobMessage<number>) =>
        op.effect('send', {
          request: null,
          delivery: 'keyed',
          provider: 'stripeV1',
          call: (_request, { idempotencyKey }) => ({ id: `mail-${sent.push(idempotencyKey)}` }),
        }),
    })
    const handler = (op: Op) =>
      op.transaction('book', ({ outbox }) => outbox.add({ topic: 'paid', payload: Date.now() }))
    await once.define('pay', { key: () => 'order', handler }).add(null)
    await restore()
    await once.listen({ mail: { topics: ['paid'], job: mail } })
    await once.work()
    await eventually('the mail is unknown', async () => (await states()).includes('mail unknown'))
    const listed = await once.admin.unfinished()
    const id = listed[0]?.id ?? ''
    const pages = JSON.stringify(
      [listed, await once.admin.show({ id }), await once.admin.timeline({ id })],
      (_, value) => (typeof value === 'bigint' ? null : value),
    )
    expect([sent, listed[0]?.reason]).toEqual([[], expect.stringContaining('by your reference')])
    const stored = (await (database.store as Store<unknown>).jobs.steps(id)).find(({ name }) => name === 'send')
    expect(pages).not.toContain(stored?.effect?.providerKey)
    await once.admin.resolve({ id, effect: 'send' }, notApplied(), ACT)
    await once.admin.redrive({ id }, ACT)
    await eventually('the mail is sent', () => sent.length > 0)
    expect(sent).toEqual([stored?.effect?.providerKey])
  })

  test('the ticks up to the end of the window are in doubt, and later ones are not', async () => {
    const { database, once, calls, send, states, drain } = await scene()
    const kind = once.define('bill', { handler: (op: Op) => send(op, 'bill') })
    const schedule = () =>
      once.schedule('hourly', { kind, payload: null, everyMs: HOUR, catchUp: 'all', scope: ['a', 'b'] })
    const before = schedule()
    await before.start()
    await before.stop()
    const lastMs = Math.floor(Date.now() / HOUR) * HOUR
    await database.moveSchedules(new Date(lastMs - 4 * HOUR).toISOString())
    const window = { ...lost(), fromMs: lastMs - 2.5 * HOUR, toMs: lastMs - HOUR, confirm: true }
    expect(await once.admin.restored(window)).toMatchObject({ ticks: 3 })
    await schedule().start()
    await drain()
    expect((await states()).filter((job) => job === 'bill unknown')).toHaveLength(3)
    expect(calls).not.toEqual([])
  })

  test('the ticks of a stored schedule up to the end of the window are in doubt too', async () => {
    const { once, calls, send, states, drain } = await scene()
    const kind = once.define('bill', { handler: (op: Op) => send(op, 'bill') })
    await kind.schedule('hourly', { payload: null, everyMs: HOUR, catchUp: 'all' })
    const lastMs = Math.floor(Date.now() / HOUR) * HOUR
    await rewind(once, kind.name, lastMs - 4 * HOUR)
    const window = { ...lost(), fromMs: lastMs - 2.5 * HOUR, toMs: lastMs - HOUR, confirm: true }
    expect(await once.admin.restored(window)).toMatchObject({ ticks: 3 })
    await drain()
    expect((await states()).filter((job) => job === 'bill unknown')).toHaveLength(3)
    expect(calls).not.toEqual([])
  })

  test('ticks that were listed as missed are in doubt, because an operator may have started them', async () => {
    const { database, once, send, states, drain } = await scene()
    const kind = once.define('bill', { handler: (op: Op) => send(op, 'bill') })
    const visit = async () => {
      const schedule = once.schedule('hourly', { kind, payload: () => null, everyMs: HOUR })
      await schedule.start()
      await schedule.stop()
      await drain()
    }
    await visit()
    await database.moveSchedules(new Date(Date.now() - 3 * HOUR).toISOString())
    await visit()
    const [missed] = (await once.admin.standstills()).findings ?? []
    await database.forgetSessions?.()
    await once.admin.restored({ ...lost(), confirm: true })
    await once.admin.catchUp({ schedule: 'hourly' }, ACT)
    await visit()
    expect((await states()).filter((job) => job === 'bill unknown')).toHaveLength(Number(missed?.count))
  })

  test('a job that was due after the window is not in doubt', async () => {
    const { once, send, restore } = await scene()
    const kind = once.define('remind', { key: (name: string) => name, handler: (op: Op, name) => send(op, name) })
    await kind.add('soon', { delayMs: HOUR / 2 })
    await kind.add('later', { delayMs: 2 * HOUR })
    expect((await restore()).operations).toEqual([{ kind: 'remind', count: 1 }])
  })

  test.for([
    ['a sleep that is longer than the window ends', 2 * HOUR, 'sleep', ['charge']],
    ['a sleep that fits into the window keeps', HOUR / 2, 'sleep', []],
    ['a wait for a signal keeps', 2 * HOUR, 'signal', []],
  ] as const)('%s the doubt', async ([, ms, wait, made]) => {
    const { database, once, calls, send, restore, drain } = await scene()
    const kind = once.define('renew', {
      key: () => 'plan',
      async handler(op: Op) {
        await (wait === 'sleep' ? op.sleep('due', ms) : op.waitFor('due', { timeoutMs: ms }))
        await send(op, 'charge')
      },
    })
    await kind.add(null)
    await drain()
    await database.age(3 * HOUR)
    await database.endWaits()
    await restore(2 * HOUR - 60_000)
    await drain()
    expect(calls).toEqual(made)
  })

  test('a refused call that is redriven after a restore is in doubt', async () => {
    const { once, restore, states, drain } = await scene()
    let calls = 0
    const call = () => (calls++ === 0 ? new Response('{}', { status: 400 }) : { id: 're_1' })
    const refund = once.defineRefund('refund', {
      handler: (op) => op.effect('refund', { request: null, delivery: 'at-most-once', call }),
    })
    await refund.add({ id: 'ch_1' })
    await drain()
    expect(await states()).toEqual(['refund parked'])
    await restore()
    const id = (await once.admin.unfinished())[0]?.id ?? ''
    await once.admin.redrive({ id }, ACT)
    await drain()
    expect([calls, await states()]).toEqual([1, ['refund unknown']])
  })

  test.for(['cancel', 'lost approval', 'cancel of its parent'])(
    'a job that may have lost its final step is parked in place of its compensation: %s',
    async (way) => {
      const { database, once, calls, send, restore, states, drain } = await scene()
      const release = (op: Op) => op.onRejected('release', () => void calls.push('release'))
      const payout = (op: Op) =>
        op.effect('payout', { request: null, delivery: 'at-most-once', final: true, call: () => calls.push('payout') })
      const child = once.define('payout', { key: (id: string) => id, handler: payout })
      const handlerOf = (pay: (op: Op, id: string) => Promise<unknown>) => async (op: Op, id: string) => {
        await op.memo('hold', () => id)
        release(op)
        if ((await op.waitFor('approved', { timeoutMs: DAY })).timedOut) return rejected({ code: 'LATE' })
        return await pay(op, id)
      }
      const viaChild = async (op: Op, id: string) => {
        const jobs = await op.startChildren('pay', child, [id], { mayStay: true })
        await op.waitUntil('paid', () => child.outcomes(jobs), { timeoutMs: DAY })
      }
      const key = (id: string) => id
      const kind = once.define('withdraw', { key, handler: handlerOf(way.endsWith('parent') ? viaChild : payout) })
      const harmless = once.define('order', { key, handler: handlerOf((op) => send(op, 'mail', 'at-least-once')) })
      await Promise.all([kind.add('earlier'), kind.add('lost'), harmless.add('order')])
      await kind.signal('earlier', 'approved', true)
      await eventually('the earlier one is paid', () => drain().then(() => calls.length > 0))
      await restore()
      if (way === 'lost approval') await database.age(2 * DAY).then(() => database.endWaits())
      else await Promise.all([kind.cancel('lost'), harmless.cancel('order')])
      await drain()
      expect(await states()).toEqual(expect.arrayContaining(['order rejected', 'withdraw parked']))
      const { id = '' } = (await once.admin.unfinished()).find(({ key }) => key === 'lost') ?? {}
      expect((await once.admin.timeline({ id })).next.map(({ text }) => text).join()).toContain('at the provider')
      expect(calls).toEqual(['payout', 'release'])

      await once.admin.redrive({ id }, ACT)
      await drain()
      expect([calls, await states()]).toEqual([
        ['payout', 'release', 'release'],
        expect.arrayContaining(['withdraw rejected']),
      ])
    },
  )

  test('an encrypted job is in doubt too, also with refusePlain', async () => {
    const { once, calls, send, restore, states, drain } = await scene()
    const encryption = { keys: { k1: Buffer.alloc(32, 1) }, current: 'k1', refusePlain: true }
    await once.define('pay', { key: () => 'order', encryption, handler: (op: Op) => send(op, 'charge') }).add(null)
    await restore()
    await drain()
    expect([calls, await states()]).toEqual([[], ['pay unknown']])
  })

  test('nothing is changed while a worker uses the database', async () => {
    const { once } = await scene()
    let finish: (() => void) | undefined
    const handler = () => new Promise<void>((resolve) => (finish = resolve))
    await once.define('pay', { key: () => 'order', handler }).add(null)
    await once.work()
    await eventually('the job runs', () => finish !== undefined)
    const plan = await once.admin.restored({ ...lost(), confirm: true }).finally(finish)
    expect([plan.answer, await once.admin.audit()]).toEqual(['inUse', []])
  })
}
