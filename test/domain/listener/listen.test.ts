import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, currentOutbox, type JobMessage } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { Latch } from '../../support/http/latch.ts'
import { advance } from '../../support/tables.ts'
import { Booking, isTaken } from '../job/step/failures.cases.ts'
import { scene, writes } from './scene.ts'

const { pool, once, warnings, listen, add, seen } = await scene()
const MIB = 1_048_576
const KEY = { orderingKey: 'order-7' }
const FAST = { pollMs: 10, backoff: { minMs: 1, maxMs: 1 } }
const on = (name: string, ...topics: string[]) => ({ [name]: { topics, handle: writes(name), ...FAST } })
const warned = (code: string) => eventually(code, () => warnings.some((warning) => warning.code === code))
const sees = (name: string, count: number) => eventually(name, async () => (await seen(name)).length >= count)
const rowsOf = async (table: string) => (await pool.query(`select from effectively_once.${table}`)).rowCount
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })

describe('delivery', () => {
  test('three replicas that start at once give each listener its messages once, in the order of their key', async () => {
    const flaky = {
      topics: ['placed'],
      ...FAST,
      async handle(context: Parameters<ReturnType<typeof writes>>[0]) {
        await writes('flaky')(context)
        if (context.message.body === 3 && !context.message.redelivered) throw new Error('not yet')
      },
    }
    await Promise.all([1, 2, 3].map(() => listen({ ...on('stock', 'placed', 'paid'), flaky })))
    const numbers = [1, 2, 3, 4, 5, 6, 7, 8]
    await add('placed', numbers, KEY)
    await add('paid', [9], KEY)
    await Promise.all([sees('stock', 9), sees('flaky', 8)])
    expect(await seen('stock')).toEqual([...numbers, 9])
    expect(await seen('flaky')).toEqual(numbers)
    expect(warnings.map(({ code }) => code)).toEqual(['listener-failed'])
  })

  test('a listener that hangs does not hold up another one, and drain ends with its time limit', async () => {
    const hanging = { topics: ['placed'], handle: () => new Promise(() => {}) }
    const listeners = await listen({ hanging, ...on('stock', 'placed') }, { stopTimeoutMs: 0 })
    await add('placed', [...Array(25).keys()])
    await sees('stock', 25)
    await expect(listeners.drain({ timeoutMs: 1 })).rejects.toThrow('still had work after 1 ms')
    await listeners.stop()
    await (await listen(on('hanging', 'placed'))).drain()
    expect(await seen('hanging')).toHaveLength(25)
  })

  test('a backlog of large messages is read and stored in portions of a few megabytes', async () => {
    await (await listen(on('stock', 'placed'))).stop()
    await add('placed', [...Array(24).keys()], { payload: 'x'.repeat(MIB / 4) })
    const store = postgres(pool)
    const [read, wait] = [vi.spyOn(store.outbox, 'read'), vi.spyOn(store.inbox, 'wait')]
    const listeners = await createOnce({ store }).listen({ stock: { topics: ['placed'], handle() {} } })
    onTestFinished(() => listeners.stop())
    await listeners.drain()
    expect(Math.max(...read.mock.calls.map(([, , , bytesMax]) => bytesMax))).toBe(4 * MIB)
    expect(Math.max(...wait.mock.calls.map(([rows]) => rows.length))).toBeLessThanOrEqual(4)
  })

  test('many messages that wait for one of their key do not hold up another key', async () => {
    const handle: ReturnType<typeof writes> = (context) =>
      context.message.body === 0 ? new Promise(() => {}) : writes('stock')(context)
    await listen({ stock: { topics: ['placed'], handle, ...FAST } }, { stopTimeoutMs: 0 })
    await add('placed', [...Array(50).keys()], KEY)
    await add('placed', [99], { orderingKey: 'order-8' })
    await sees('stock', 1)
    expect(await seen('stock')).toEqual([99])
  })

  test('a message in quarantine is sent back to the listener that failed, and to no other', async () => {
    let isBroken = true
    const errors: unknown[] = []
    const handle = async () => {
      await pool.query(`insert into seen (listener, number) values ('cache', 1)`)
      if (isBroken) throw new Error('broken')
    }
    const cache = { topics: ['placed'], handle, attemptsMax: 2, ...FAST }
    const listeners = await listen({ cache, ...on('stock', 'placed') }, { onError: (...given) => errors.push(given) })
    await add('placed', [1])
    await warned('listener-quarantined')
    expect(errors).toEqual([1, 2].map(() => [new Error('broken'), { listener: 'cache' }]))
    const { inbox } = await once.admin.quarantined()
    expect(inbox).toMatchObject([{ consumer: 'listener:cache', reason: 'exhausted' }])
    isBroken = false
    await once.admin.redriveMessages({ inbox: inbox.map(({ id }) => id) }, { actor: 'ann', reason: 'mended' })
    await listeners.drain()
    expect([await seen('cache'), await seen('stock')]).toEqual([[1], [1]])
  })

  test('drain waits for jobs, and for the messages that they add', async () => {
    const job = once.define('mail', {
      handler: (op, { topic, body }: JobMessage<number>) =>
        op.transaction('sent', () => currentOutbox().add({ topic: `${topic}.mailed`, payload: body + 1 })),
    })
    const listeners = await listen({ ...on('log', 'placed.mailed'), mail: { topics: ['placed'], job } })
    await add('placed', [1])
    await listeners.drain()
    expect(await seen('log')).toEqual([2])
    expect(await listeners.health()).toMatchObject({ listeners: { mail: { worker: { state: 'running' } } } })
    expect(warnings).toEqual([])
  })

  test('a repeated id is applied once, and goes to quarantine with other content', async () => {
    const listeners = await listen(on('stock', 'placed'))
    await add('placed', [1, 2], { id: randomUUID() })
    await add('placed', [1, 1], { id: randomUUID() })
    await listeners.drain()
    expect(await seen('stock')).toEqual([1, 1])
    expect((await once.admin.quarantined()).inbox).toMatchObject([{ reason: 'mismatch' }])
  })

  test('a message with a repeated id is kept if the earlier one leaves while the two are compared', async () => {
    await (await listen(on('stock', 'placed'))).stop()
    await pool.query(`create function leave() returns trigger language plpgsql as $$ begin
        delete from effectively_once.inbox_waiting where not exists (select from inserted);
        return null;
      end $$;
      create trigger leave after insert on effectively_once.inbox_waiting
        referencing new table as inserted execute function leave()`)
    onTestFinished(async () => void (await pool.query('drop function leave cascade')))
    await add('placed', [1, 2], { id: randomUUID() })
    await (await listen(on('books', 'paid'))).drain()
    await (await listen(on('stock', 'placed'))).drain()
    expect(await seen('stock')).toEqual([2])
  })

  test('a message that cannot be stored for its listener stays in the outbox', async () => {
    await listen(on('stock', 'placed'))
    await pool.query('alter table effectively_once.inbox_waiting add constraint refused check (false)')
    await add('placed', [1, 2], KEY)
    await warned('relay-database')
    await pool.query('alter table effectively_once.inbox_waiting drop constraint refused')
    const pending = ['outbox', 'outbox_parked', 'inbox_waiting'].join(' union all select from effectively_once.')
    await eventually('nothing is pending', async () => (await rowsOf(pending)) === 0)
    expect(await seen('stock')).toEqual([1, 2])
  })

  test('a message that no listener takes is reported, and delivered when one is deployed', async () => {
    await listen(on('stock', 'placed'))
    await add('paid', [1])
    await warned('no-queue')
    await listen(on('books', 'paid'))
    await sees('books', 1)
  })

  test('later messages of its key do not overtake a message that no listener takes', async () => {
    const first = await listen(on('stock', 'paid'))
    // A repeated id ends a batch of the fan-out, so message 3 is in the next batch.
    const other = { topic: 'paid', payload: 0, id: randomUUID() }
    const keyed = (topic: string, payload: number) => ({ topic, payload, ...KEY })
    await once.transaction(operation(), ({ outbox }) =>
      outbox.add([keyed('placed', 1), keyed('paid', 2), other, other, keyed('paid', 3)]),
    )
    await first.drain()
    await first.stop()
    expect(await seen('stock')).toEqual([0])
    await listen(on('stock', 'placed', 'paid'))
    await sees('stock', 4)
    expect(await seen('stock')).toEqual([0, 1, 2, 3])
  })

  test('a message that is too large for a job goes to quarantine at once, and the warning names the limit', async () => {
    const listeners = await listen({ mail: { topics: ['placed'], job: once.define('large', { handler() {} }) } })
    await add('placed', [1], { payload: 'x'.repeat(8 * 1_048_576 - 2) })
    await listeners.drain()
    expect((await once.admin.quarantined()).inbox).toHaveLength(1)
    expect(warnings[0]?.message).toContain('jobPayloadBytesMax')
  })

  test('I12: a job that has refunded after a failed step continues without that step', async () => {
    const booking = new Booking(postgres(pool) as Store<unknown>)
    const book = booking.refunding(isTaken)
    let ended: string | undefined
    const job = once.define('book', {
      async handler(op) {
        // Free before the first attempt has ended, so the second one cannot come earlier.
        ended = await book(op).finally(() => booking.free())
      },
    })
    await listen({ seats: { topics: ['placed'], job, pollMs: 20 } })
    await add('placed', [1])
    await eventually('the job has ended', async () => {
      await pool.query("update effectively_once.operation set due_at = now() where kind = 'book' and due_at > now()")
      return ended !== undefined
    })
    expect([ended, booking.done]).toEqual(['refunded', ['refund']])
  })

  test('handle is called as a method of its listener', async () => {
    class Stock {
      readonly topics = ['placed']
      readonly #write = writes('stock')
      handle(context: Parameters<ReturnType<typeof writes>>[0]) {
        return this.#write(context)
      }
    }
    const listeners = await listen({ stock: new Stock() })
    await add('placed', [1])
    await listeners.drain()
    expect(await seen('stock')).toEqual([1])
  })
})

describe('deployments', () => {
  test('a message of a topic that its last listener has retired is skipped and does not stop its key', async () => {
    const listeners = await listen({ stock: { topics: ['paid'], retired: ['placed'], handle: writes('stock') } })
    await add('placed', [1], KEY)
    await add('paid', [2], KEY)
    await listeners.drain()
    expect([await seen('stock'), await rowsOf('outbox_parked'), warnings]).toEqual([[2], 0, []])
  })

  test('jobs of a version that the listener no longer has are reported', async () => {
    await once.define('receipt', { handler() {} }).start(operation())
    await advance(pool, 3_600_000)
    await listen({ mail: { topics: ['placed'], job: once.define('receipt', { version: 2, handler() {} }) } })
    await warned('listener-absent')
    expect(warnings[0]?.message).toContain('"receipt" of version 1')
  })

  test('jobs of a kind that the listener no longer has are listed, and a worker with that kind finishes them', async () => {
    const former = once.define('receipt', { handler() {} })
    await former.start({ ...operation(), scope: 'listener:mail' })
    await advance(pool, 3_600_000)
    const listeners = await listen({ mail: { topics: ['placed'], job: once.define('renamed', { handler() {} }) } })
    await add('placed', [1])
    await listeners.drain()
    const waiting = async () => (await once.admin.standstills()).standstills
    expect(await waiting()).toMatchObject([{ state: 'no-worker', name: 'receipt' }])
    expect((await once.admin.overview()).backlogs?.['operations.due']).toMatchObject({ count: 1 })
    const worker = once.worker({ kinds: [former] })
    await worker.start()
    await worker.drain()
    await worker.stop()
    expect(await waiting()).toEqual([])
  })

  test('a restart does not wait for a process that stands still while it subscribes', async () => {
    await (await listen(on('stock', 'placed'))).stop()
    const latch = new Latch()
    const standing = once.chunk({ scope: 'effectively-once', name: 'listeners' }, () => latch.wait())
    await latch.reached
    const listeners = await listen(on('stock', 'placed')).finally(() => latch.open())
    await standing
    await add('placed', [1])
    await listeners.drain()
    expect(await seen('stock')).toEqual([1])
  })

  test('an old process that restarts keeps the messages of a new listener and a new topic', async () => {
    const next = { ...on('stock', 'placed', 'paid'), ...on('mail', 'placed', 'paid') }
    await (await listen(next)).stop()
    const old = await listen(on('stock', 'placed'))
    await add('placed', [1], KEY)
    await add('paid', [2], KEY)
    await old.drain()
    await old.stop()
    expect(warnings.map(({ code }) => code)).toEqual(['listener-absent'])
    await (await listen(next)).drain()
    expect({ stock: await seen('stock'), mail: await seen('mail') }).toEqual({ stock: [1, 2], mail: [1, 2] })
  })

  test('a removed listener is reported, and its messages wait until its topics are retired', async () => {
    await (await listen(on('mail', 'placed'))).stop()
    const first = await listen(on('stock', 'placed'))
    await add('placed', [1])
    await first.drain()
    await first.stop()
    await advance(pool, 61_000)
    const second = await listen(on('stock', 'placed'))
    await warned('listener-absent')
    expect(warnings[0]?.message).toContain('"mail": { retired: ["placed"] }')
    const retiring = await listen({ mail: { retired: ['placed'] } })
    await retiring.drain()
    await retiring.stop()
    await add('placed', [2])
    await second.drain()
    expect(await rowsOf('inbox_waiting')).toBe(0)
  })
})

describe('with a broker', () => {
  async function billing() {
    const broker = memoryBroker()
    broker.queue('billing', { topics: ['placed', 'paid'] })
    const consumer = once.consumer({
      name: 'stock',
      source: broker.source('billing'),
      orderBy: true,
      handle: writes('billing'),
    })
    const relay = once.relay({ broker, pollMs: 20 })
    onTestFinished(async () => void (await Promise.all([consumer.stop(), relay.stop()])))
    await consumer.start()
    return { broker, relay }
  }

  test('listeners and queues both get their topics, also if the broker first refuses a message', async () => {
    const { broker } = await billing()
    const listeners = await listen(on('stock', 'placed', 'counted'), { broker, brokerTopics: ['placed'] })
    broker.nackNext()
    await add('placed', [1], KEY)
    await sees('billing', 1)
    await add('counted', [2], KEY)
    await add('paid', [3], KEY)
    await sees('billing', 2)
    await listeners.drain()
    expect({ stock: await seen('stock'), billing: await seen('billing') }).toEqual({ stock: [1, 2], billing: [1, 3] })
  })

  test('outside brokerTopics, a returned message is done if a listener takes it, and otherwise names the binding', async () => {
    const listeners = await listen(on('stock', 'placed'), { broker: memoryBroker(), brokerTopics: [] })
    await add('placed', [1, 2])
    await listeners.drain()
    await add('paid', [3])
    await warned('no-queue')
    expect(warnings.map(({ code, message }) => [code, /"\w+"/.exec(message)?.[0]])).toEqual([['no-queue', '"paid"']])
    expect(warnings[0]?.message).toContain('until you bind a queue')
  })

  test('a message of brokerTopics waits for its queue, while listeners get it and later ones of its key once', async () => {
    const broker = memoryBroker()
    // Without a mark, every repeat would run the handler.
    const stock = { topics: ['placed', 'paid'], handle: writes('stock'), alreadyDone: 'harmless' as const, ...FAST }
    const listeners = await listen({ stock }, { broker, brokerTopics: ['placed'] })
    await add('placed', [1], KEY)
    await eventually('it is tried again', async () => (await rowsOf('outbox_parked where attempts > 2')) === 1)
    await add('paid', [2], KEY)
    await add('placed', [3], KEY)
    await sees('stock', 3)
    await eventually('all are parked', async () => (await rowsOf('outbox_parked')) === 3)
    broker.queue('billing', { topics: ['placed', 'paid'] })
    const source = broker.source('billing')
    const consumer = once.consumer({ name: 'billing', source, orderBy: true, handle: writes('billing') })
    onTestFinished(() => consumer.stop())
    await consumer.start()
    await sees('billing', 3)
    await listeners.drain()
    expect({ stock: await seen('stock'), billing: await seen('billing') }).toEqual({
      stock: [1, 2, 3],
      billing: [1, 2, 3],
    })
    expect(warnings.map(({ code }) => code)).toEqual(['no-queue'])
  })

  test('a process without the broker leaves the outbox to a relay, which serves the listeners too', async () => {
    const { broker, relay } = await billing()
    await listen(on('stock', 'placed'), { relay: { leaseMs: 500, pollMs: 20 } })
    await add('placed', [1])
    await sees('stock', 1)
    await eventually('settled', async () => (await rowsOf('outbox')) === 0)
    await (await listen(on('stock', 'placed'), { broker, brokerTopics: [] })).stop()
    await add('placed', [2])
    await relay.start()
    await Promise.all([sees('stock', 2), sees('billing', 1), warned('relay-conflict')])
    expect(await seen('billing')).toEqual([2])
    await relay.stop()
  })

  test('a relay and listeners without its broker refuse to run at the same time', async () => {
    const { relay } = await billing()
    await relay.start()
    await eventually('a lane', async () => (await relay.health()).lanes.length > 0)
    await expect(listen(on('stock', 'placed'))).rejects.toThrow('once.listen(listeners, { broker })')
    await relay.stop()
    await listen(on('stock', 'placed'))
    await expect(relay.start()).rejects.toThrow('once.listen(listeners, { broker })')
  })
})

const handle = () => {}
test.each<[string, unknown, unknown?]>([
  ['at least one listener', {}],
  ['a name is a letter', { 'a b': { topics: ['t'], handle } }],
  ['listener "a" takes an object', { a: handle }],
  ['listener "a": topics needs at least one', { a: { handle } }],
  ['topics takes a list', { a: { topics: 't', handle } }],
  ['takes no patterns', { a: { topics: ['order.*'], handle } }],
  ['exactly one of handle and job', { a: { topics: ['t'] } }],
  ['job takes a kind', { a: { topics: ['t'], job: handle } }],
  ['both topics and retired', { a: { topics: ['t'], retired: ['t'], handle } }],
  ['listener "a": concurrency must be', { a: { topics: ['t'], handle, concurrency: 0 } }],
  ['exceed 64 KiB', { a: { topics: [...Array(300).keys()].map((n) => String(n).padEnd(250, 't')), handle } }],
  ['broker needs brokerTopics', on('a', 't'), { broker: memoryBroker() }],
  ['brokerTopics needs the option broker', on('a', 't'), { brokerTopics: ['t'] }],
  ['brokerTopics takes no patterns', on('a', 't'), { broker: memoryBroker(), brokerTopics: ['order.#'] }],
  ['not inside relay', on('a', 't'), { relay: { broker: memoryBroker() } }],
])('invalid listeners are refused before anything is stored: %s', async (message, listeners, options) => {
  await expect(listen(listeners as never, options as never)).rejects.toThrow(message)
  expect(await rowsOf(`progress where name <> 'origin'`)).toBe(0)
})
