import { type } from 'arktype'
import * as v from 'valibot'
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { createOnce, type Kind } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { schemaCases } from './schema.cases.ts'

schemaCases(memory)

const zod = z.object({ cents: z.string().transform(Number) })
const valibot = v.object({ cents: v.pipe(v.string(), v.transform(Number)) })
const ark = type({ cents: 'string.integer.parse' })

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
  once.define('contextual', { handler: (_op, text) => text.length }) satisfies Kind<never, string, number>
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

test('a value that is no schema, and a schema beside job, are refused', async () => {
  const once = createOnce({ store: memory() })
  // @ts-expect-error A shape is no schema.
  expect(() => once.define('a', { schema: zod.shape, handler() {} })).toThrow('schema takes a Standard Schema')
  const job = once.define('a', { handler() {} })
  await expect(once.listen({ a: { topics: ['a'], schema: zod, job } })).rejects.toThrow('give schema to once.define')
})
