import { type } from 'arktype'
import * as v from 'valibot'
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { createOnce, InvalidPayload, type LiveKind, type LiveOp, type StandardSchema } from '../../../src/index.ts'
import { nextTurn } from '../../../src/shared/fake-timer-safe-waits.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { memoryBroker } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { application } from '../../support/scenes/warnings.ts'
import { schemaCases } from './schema.cases.ts'

schemaCases(memory)

const zod = z.object({ cents: z.string().transform(Number) })
const valibot = v.object({ cents: v.pipe(v.string(), v.transform(Number)) })
const ark = type({ cents: 'string.integer.parse' })

test('a missing payload is refused like one that does not fit', async () => {
  const kind = createOnce({ store: memory() }).define('zod', { schema: zod, handler: () => null })
  const job = { scope: 'orders', key: 'order-a', payload: undefined as never }
  await expect(kind.start(job)).rejects.toBeInstanceOf(InvalidPayload)
  await expect(kind.startMany([job])).rejects.toMatchObject({ name: 'InvalidPayload', index: 0 })
})

test('a caller has the input type of a schema, and a handler its output type', async () => {
  const once = createOnce({ store: memory() })
  const kinds = [
    once.define('zod', { schema: zod, handler: (_op, { cents }) => cents }),
    once.define('valibot', { schema: valibot, handler: (_op, { cents }) => cents }),
    once.define('ark', { schema: ark, handler: (_op, { cents }) => cents }),
  ] as const
  for (const kind of kinds) {
    const { value } = await kind.run({ scope: kind.name, key: 'order-a', payload: { cents: '42' } })
    expectTypeOf(value).toEqualTypeOf<number | undefined>()
    expect(value).toBe(42)
  }
  expectTypeOf<Parameters<(typeof kinds)[number]['start']>[0]['payload']>().toEqualTypeOf<{ cents: string }>()
  // @ts-expect-error The handler gets a number.
  once.define('wrong', { schema: zod, handler: (_op, order: { cents: string }) => order })
  once.define('earlier', {
    schema: zod,
    version: 2,
    handler: (_op, { cents }) => cents,
    earlier: { 1: (_op, text: string) => text },
  })
  once.define('contextual', { handler: (_op, text) => text.length }) satisfies LiveKind<never, string, number>
  once.inbox({
    name: 'a',
    schema: ark,
    handlers: { a: ({ message }) => expectTypeOf(message.body.cents).toBeNumber() },
  })
  await once.listen({
    one: { topics: ['a'], schema: zod, handle: ({ message }) => expectTypeOf(message.body.cents).toBeNumber() },
    batch: {
      topics: ['a'],
      schema: v.string(),
      handleBatch: ({ messages }) => messages.map(({ body }) => expectTypeOf(body).toBeString()),
    },
    plain: { topics: ['a'], handle: ({ message }) => expectTypeOf(message.body).toBeUnknown() },
  })
  await once.close()
})

test.for<[string, StandardSchema]>([
  ['Zod', z.object({ guests: z.record(z.string(), z.strictObject({ age: z.number() }).optional()) })],
  ['Valibot', v.object({ guests: v.record(v.string(), v.optional(v.strictObject({ age: v.number() }))) })],
  ['ArkType', type({ guests: { '[string]': { '+': 'reject', age: 'number' } } })],
])('%s: an error names declared fields, and neither the key of a record nor an unknown key', async ([, schema]) => {
  const warnings: string[] = []
  const once = createOnce({ store: memory(), onEvent: ({ message }) => warnings.push(message) })
  const payload = { guests: { alice: { age: 'ten', diabetic: true } } }
  const kind = once.define('party', { schema, handler() {} })
  const refusal = await kind.start({ scope: 'shop', key: 'order-a', payload }).catch(String)
  await once.inbox({ name: 'party', schema, handle() {} }).receive({ id: 'm-1', body: payload })
  for (const message of [refusal, warnings.join()]) {
    expect(message).toContain('guests.*.age')
    expect(message).not.toMatch(/alice|diabetic/)
  }
  await once.close()
})

test('a value that is no schema, and a schema beside job, are refused', async () => {
  const once = createOnce({ store: memory() })
  // @ts-expect-error A shape is no schema.
  expect(() => once.define('a', { schema: zod.shape, handler() {} })).toThrow('schema takes a Standard Schema')
  const job = once.define('a', { handler() {} })
  await expect(once.listen({ a: { topics: ['a'], schema: zod, job } })).rejects.toThrow('give schema to once.define')
})

test('a start with a slow check is not overtaken by a later start of its key', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const schema = z.number().refine((seats) => seats !== 5 || nextTurn().then(() => true))
  const kind = once.define('seats', { schema, handler() {} })
  const start = (key: string, payload: number) => kind.start({ scope: 'shop', key, payload }, { whenExists: 'replace' })
  await start('loads-the-code', 1)
  expect(await Promise.all([start('plan', 5), start('plan', 50)])).toEqual(['started', 'replaced'])
  await once.close()
})

const post = (cents: unknown) =>
  new Request('http://127.0.0.1/', {
    method: 'POST',
    headers: { 'idempotency-key': crypto.randomUUID() },
    body: JSON.stringify({ cents }),
  })

test('a route can answer a payload that accept refuses with 400', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const kind = once.define('pay', { schema: zod, handler() {} })
  const route = idempotency(
    once,
    { scope: () => 'shop', operation: 'POST /', statusPath: '/jobs' },
    async (request, { accept }) => {
      try {
        return Response.json(await accept(kind, (await request.json()) as { cents: string }), { status: 202 })
      } catch (error) {
        return new Response(null, { status: error instanceof InvalidPayload ? 400 : 500 })
      }
    },
  )
  expect([(await route(post('42'))).status, (await route(post(42))).status]).toEqual([202, 400])
  await once.close()
})

test.concurrent('a finishing job gets the output, and fails for a bad payload', async (context) => {
  const { once, run, warned } = application(context)
  const seen: unknown[] = []
  const begin = (op: LiveOp<unknown>) => op.transaction('begin', () => {})
  const job = once.define('pay', { schema: zod, handler: (op, order) => begin(op).then(() => seen.push(order)) })
  const route = idempotency(
    once,
    {
      scope: () => 'shop',
      operation: 'POST /',
      mode: 'run',
      finish: { job, payload: (_request, body) => body.json() },
    },
    (_request, { op }) => begin(op).then(() => new Response(null, { status: 503 })),
  )
  await Promise.all([route(post('42')), route(post(['secret']))])
  run(once.worker({ kinds: [job], pollMs: 10 }))
  await warned('job-failed', /does not fit the schema at cents/)
  await eventually('the good request is finished', () => seen.length > 0)
  context.expect(seen).toEqual([{ cents: 42 }])
})

test.concurrent('a schedule reports a payload that does not fit', async (context) => {
  const { once, run, warned } = application(context)
  const kind = once.define('pay', { schema: ark, handler() {} })
  run(once.schedule('often', { everyMs: 1_000, kind, payload: { cents: 'secret' } }))
  await warned('tick-failed', /does not fit the schema at cents/)
})

test('a consumer quarantines a body that does not fit', async (context) => {
  const { once, run, add, warned } = application(context)
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['placed'] })
  run(
    once.consumer({
      name: 'billing',
      source: broker.source('billing'),
      schema: valibot,
      handle: ({ message }) => expectTypeOf(message.body.cents).toBeNumber(),
    }),
  )
  await add('placed')
  run(once.relay({ broker }))
  await warned('consumer-quarantined', /does not fit the schema/)
})
