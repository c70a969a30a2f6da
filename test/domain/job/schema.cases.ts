/** The option `schema`, for each store. */
import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import type { Store } from '../../../src/contracts/store/store.ts'
import {
  createOnce,
  InvalidPayload,
  type LiveOp,
  type OnceOptions,
  type StandardSchema,
  type Warning,
  type WorkableKind,
} from '../../../src/index.ts'
import { nextTurn } from '../../../src/shared/fake-timer-safe-waits.ts'
import { eventually } from '../../support/eventually.ts'

let ticks = 0
const now = () => new Date(++ticks)
const DIGITS = /^\d+$/
const ORDER = z.strictObject({ cents: z.string().regex(DIGITS).transform(Number), at: z.date().default(now) })
const SCHEMAS: Record<string, StandardSchema<{ cents: string }, { cents: number; at: Date }>> = {
  Zod: ORDER,
  'asynchronous Zod': ORDER.refine(() => nextTurn().then(() => true)),
  Valibot: v.strictObject({
    cents: v.pipe(v.string(), v.regex(DIGITS), v.transform(Number)),
    at: v.optional(v.date(), now),
  }),
  ArkType: type({ '+': 'reject', cents: 'string.integer.parse', at: ['Date', '=', now] }),
}
const GOOD = { cents: '42' }
const BAD = { cents: 'private', 'private@example.com': 1 }
const OUTPUT = { cents: 42, at: expect.any(Date) }
const backoff = { minMs: 1, maxMs: 1 }

export function schemaCases(open: () => unknown, options: Partial<OnceOptions<unknown>> = {}): void {
  function application() {
    const warnings: Warning[] = []
    const once = createOnce({ ...options, store: open() as Store<unknown>, onEvent: (one) => warnings.push(one) })
    onTestFinished(() => once.close())
    const name = `order-${randomUUID()}`
    const seen: unknown[] = []
    return {
      once,
      name,
      seen,
      job: <Payload>(payload: Payload, key = 'order-a') => ({ scope: name, key, payload }),
      handler: (_op: unknown, payload: unknown) => void seen.push(payload),
      work: (kind: WorkableKind<unknown>) => once.worker({ kinds: [kind], pollMs: 10 }).start(),
      handled: (count: number) => eventually(`${count} payloads`, () => seen.length >= count),
      warned: async (words: RegExp) => {
        await eventually(String(words), () => warnings.some(({ message }) => words.test(message)))
        expect(JSON.stringify(warnings)).not.toContain('private')
      },
    }
  }

  test.for(Object.entries(SCHEMAS))(
    '%s: a bad payload is refused without its data, and leaves the key free',
    async ([, schema]) => {
      const { once, name, job, handler } = application()
      const kind = once.define(name, { schema, handler })
      const errors = await Promise.all(
        [
          kind.startMany([job(GOOD, 'order-b'), job(BAD)]),
          kind.start(job(BAD)),
          kind.run(job(BAD)),
          once.transaction(job(null, 'request'), ({ tx }) => kind.startIn(tx, job(BAD))),
        ].map((call) => call.catch((error: unknown) => error)),
      )
      for (const error of errors) {
        expect(error).toBeInstanceOf(InvalidPayload)
        expect(String(error)).toMatch(/does not fit the schema at .*cents/)
        expect((error as InvalidPayload).issues).not.toHaveLength(0)
        expect(inspect(error) + JSON.stringify(error)).not.toContain('private')
      }
      expect(errors[0]).toHaveProperty('index', 1)
      expect(await kind.start(job(GOOD))).toBe('started')
    },
  )

  test.for(Object.entries(SCHEMAS))(
    '%s: a default keeps its first value in every attempt, and a repeat is no mismatch',
    async ([, schema]) => {
      const { once, name, job, seen, work, handled } = application()
      const kind = once.define(name, {
        schema,
        backoff,
        handler(_op, order) {
          if (seen.push(order) < 3) throw new Error('down')
        },
      })
      await kind.start(job(GOOD))
      const first = { cents: 42, at: new Date(ticks) }
      expect(await kind.start(job(GOOD))).toBe('exists')
      await expect(kind.run(job(GOOD))).rejects.toThrow('down')
      await work(kind)
      await handled(3)
      expect(seen).toEqual([first, first, first])
    },
  )

  test('a job from before the schema is checked too: a bad one is parked at once, and can be redriven', async () => {
    const { once, name, job, handler, seen, work, handled, warned } = application()
    const before = once.define(name, { handler })
    await before.startMany([job(BAD), job(GOOD, 'order-b')])
    const worker = once.worker({ kinds: [once.define(name, { schema: ORDER, handler })] })
    await worker.start()
    await warned(/is parked, because its payload does not fit the schema at cents/)
    await handled(1)
    await worker.stop()
    await once.admin.redrive({ scope: name, key: 'order-a' }, { actor: 'ada', reason: 'schema removed' })
    await work(before)
    await handled(2)
    expect(seen).toEqual([OUTPUT, BAD])
  })

  test('an earlier handler gets the output of the schema of its version, or the input if it had none', async () => {
    const { once, name, job, handler, seen, work, handled } = application()
    await once.define(name, { handler }).start(job('plain'))
    await once.define(name, { version: 2, schema: ORDER, handler }).start(job(GOOD, 'order-b'))
    await work(once.define(name, { version: 3, schema: z.number(), handler, earlier: { 1: handler, 2: handler } }))
    await handled(2)
    expect(seen).toEqual(expect.arrayContaining(['plain', OUTPUT]))
  })

  test('a waiting job gets the new fields, conversions and instances of a changed schema', async () => {
    const { once, name, job, handler, seen } = application()
    const schema = ORDER.extend({ links: z.array(z.string().transform((text) => new URL(text))) })
    const order = job({ ...GOOD, links: ['urn:order'] })
    await once.define(name, { schema, handler }).start(order)
    const at = new Date(ticks)
    const changed = schema.extend({ cents: z.string().transform((text) => -Number(text)), tax: z.bigint().default(7n) })
    await once.define(name, { schema: changed, handler }).run(order)
    expect(seen).toEqual([{ cents: -42, at, links: [new URL('urn:order')], tax: 7n }])
  })

  test('a job finishes although its own step has falsified a check of its schema', async () => {
    const { once, name, job, seen, work, handled } = application()
    let isFree = true
    const handler = async (op: LiveOp<unknown>, order: unknown) => {
      isFree = await op.memo('reserve', () => false)
      if (seen.push(order) === 1) throw new Error('down')
    }
    const kind = once.define(name, { schema: ORDER.refine(() => isFree), backoff, handler })
    await kind.start(job(GOOD))
    await work(kind)
    await handled(2)
    expect(seen[1]).toEqual(seen[0])
  })

  test('an erasure spares the first output of a waiting job, and its key stays in use afterwards', async () => {
    const { once, name, job, handler, seen } = application()
    const kind = once.define(name, { schema: ORDER, handler })
    const erase = () => once.admin.erase({ scope: name }, { actor: 'ada', reason: 'the customer asked' })
    await kind.start(job(GOOD))
    const first = { cents: 42, at: new Date(ticks) }
    expect(await erase()).toMatchObject({ complete: false })
    await kind.run(job(GOOD))
    expect(await erase()).toMatchObject({ complete: true })
    await expect(kind.start(job(GOOD))).rejects.toMatchObject({ code: 'ERASED' })
    expect(seen).toEqual([first])
  })

  test('an input that JSON would change is refused, although it fits the schema', async () => {
    const { once, name, job, handler } = application()
    const starting = once.define(name, { schema: ORDER, handler }).start(job({ ...GOOD, at: new Date() }))
    await expect(starting).rejects.toThrow(/Date/)
  })

  test.for(['start', 'startIn'])(
    'unawaited calls of %s commit in their order, although the first check ends last',
    async (call) => {
      const { once, name, job, handler, seen, work, handled } = application()
      let hasCheckedLast = false
      const schema = v.pipeAsync(
        v.object({ seats: v.number() }),
        v.checkAsync(async ({ seats }) => {
          if (seats === 5) await eventually('the later check', () => hasCheckedLast)
          hasCheckedLast = seats !== 1
          return true
        }),
      )
      const kind = once.define(name, { schema, handler })
      await kind.start(job({ seats: 1 }))
      await once.transaction(job(null, 'request'), ({ tx }) => {
        const reused = job({ seats: 0 })
        const how = { whenExists: 'replace' } as const
        for (const seats of [5, 50]) {
          reused.payload.seats = seats
          void (call === 'start' ? kind.start(reused, how) : kind.startIn(tx, reused, how))
        }
        reused.payload.seats = -1
      })
      await work(kind)
      await handled(1)
      expect(seen).toEqual([{ seats: 50 }])
    },
  )

  test.for(Object.entries(SCHEMAS))(
    '%s: a batch gets outputs, and its bad message is quarantined without its data',
    async ([, schema]) => {
      const { once, name, seen, warned } = application()
      const inbox = once.inbox({
        name,
        schema,
        handleBatch: ({ messages }) => seen.push(...messages.map(({ body }) => body)),
      })
      const receipts = await inbox.receiveAll([GOOD, BAD, GOOD].map((body, id) => ({ id: `m-${id}`, body })))
      expect(receipts.map(({ outcome }) => outcome)).toEqual(['applied', 'quarantined', 'applied'])
      expect(seen).toEqual([OUTPUT, OUTPUT])
      expect(await inbox.receive({ id: 'm-0', body: GOOD })).toEqual({ outcome: 'duplicate' })
      await warned(/does not fit the schema at .*cents/)
    },
  )

  test('a bad message reaches no handler, and is a duplicate if it was applied before the schema', async () => {
    const { once, name, seen } = application()
    await once.inbox({ name, handle() {} }).receive({ id: 'old', type: 'placed', body: BAD })
    const inbox = once.inbox({
      name,
      schema: ORDER,
      otherTypes: 'ignore',
      handlers: { placed: () => seen.push('called') },
    })
    expect(await inbox.receive({ id: 'old', type: 'placed', body: BAD })).toEqual({ outcome: 'duplicate' })
    expect(await inbox.receive({ id: 'new', type: 'placed', body: BAD })).toEqual({ outcome: 'quarantined' })
    expect(await inbox.receive({ id: 'other', type: 'other', body: BAD })).toEqual({ outcome: 'applied' })
    expect(seen).toEqual([])
  })

  test('a schema follows an asynchronous decode, and its own error quarantines nothing', async () => {
    const { once, name, seen } = application()
    let isDown = true
    const schema = v.pipeAsync(
      v.number(),
      v.checkAsync(() => (isDown ? Promise.reject(new Error('down')) : Promise.resolve(true))),
    )
    const inbox = once.inbox({
      name,
      schema,
      decode: (bytes) => Promise.resolve(bytes.length),
      handle: ({ message }) => seen.push(message.body),
    })
    await expect(inbox.receive({ id: 'm-1', body: 'abc' })).rejects.toThrow('down')
    isDown = false
    await inbox.receive({ id: 'm-1', body: 'abc' })
    expect(seen).toEqual([3])
  })

  test('a listener and the job of a listener quarantine a bad message', async () => {
    const { once, name, job, seen, handled, warned } = application()
    const schema = z.object({ id: z.string(), topic: z.string(), body: ORDER })
    await once.listen({
      own: {
        topics: [name],
        schema: ORDER,
        stopKeyOnQuarantine: false,
        handle: ({ message }) => seen.push(message.body),
      },
      byJob: { topics: [name], job: once.define(name, { schema, handler: (_op, { body }) => seen.push(body) }) },
    })
    await once.transaction(job(null), ({ outbox }) =>
      outbox.add([BAD, GOOD].map((payload) => ({ topic: name, orderingKey: 'a', payload }))),
    )
    await handled(2)
    expect(seen).toEqual([OUTPUT, OUTPUT])
    await warned(/"own".*quarantine.*schema at cents/)
    await warned(/"byJob".*quarantine.*schema at body.cents/)
  })
}
