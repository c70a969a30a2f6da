/** The details of steps that the advice reads from the wire. */
import { expect, test } from 'vitest'
import { commandFacts, digest, messageFacts, requestFacts } from '../../../tools/drill/wire/facts.ts'
import { boundValues, statementFacts } from '../../../tools/drill/wire/statement-facts.ts'

test.each([
  ['select id from orders where ref = $1', ['ref']],
  ["select 1 from orders where tenant=$1 and ref = $2::text and state = 'paid' limit 1", ['tenant', 'ref']],
  ['SELECT "id" FROM "public"."Order" WHERE ("public"."Order"."extRef" = $1 AND 1=1) LIMIT $2', ['extRef']],
  [`SELECT * FROM "orders" AS "o" WHERE "o"."ref" = 'it''s where x = 1'`, ['ref']],
  ['select 1 from orders where ref in ($1)', ['ref']],
  ['select 1 from orders where ref = $1 or email = $2', []],
  ['select 1 from orders join users using (id) where email = $1', []],
  ['select 1 from orders where lower(ref) = $1', []],
  ['select 1 from orders where cents >= $1', []],
])('the look-up %s goes by the columns %j', (text, columns) => {
  expect(Object.keys(statementFacts(text).where ?? {})).toEqual(columns)
})

test('the facts of an insert pair its columns with digests, and hold no value', () => {
  const text = "insert into keys(key, at, note) values ($1::text, now(), 'secret') on conflict (key, note) do nothing"
  const facts = statementFacts(text, ['first'])
  expect(facts).toMatchObject({ values: { key: 'first', note: digest('secret') }, conflict: ['key', 'note'] })
  expect(JSON.stringify(facts)).not.toContain('secret')
  expect(statementFacts('insert into keys values ($1) on conflict do nothing').conflict).toEqual([])
  expect(statementFacts('insert into keys values ($1)').conflict).toBeUndefined()
})

test('only a condition that compares with a time marks a statement as the claim of a lease', () => {
  const timed = (text: string) => statementFacts(text).timed
  expect(timed('update jobs set until = now() where id = $1 and (until is null or until < now())')).toBe(true)
  expect(timed('update jobs set owner = $1 where "lockedAt" < $2')).toBe(true)
  expect(timed('update jobs set done_at = now() where id = $1')).toBe(false)
})

test('the values of a Bind message are read, also null, and a short message does not throw', () => {
  const body = Buffer.from('\0s\0\0\x01\0\0\0\x02\xff\xff\xff\xff\0\0\0\x02ab\0\0', 'latin1')
  expect(boundValues(body)).toEqual([digest(''), digest('ab')])
  for (let length = 0; length < body.length; length += 1) boundValues(body.subarray(0, length))
})

test('the key of a request is found under the names that providers give it', () => {
  for (const name of ['Idempotency-Key', 'x-idempotency-key', 'PayPal-Request-Id']) {
    expect(requestFacts(`POST / HTTP/1.1\r\nhost: a\r\n${name}: k-1\r\n\r\n`)).toEqual({ key: digest('k-1') })
  }
  expect(requestFacts('POST /idempotency HTTP/1.1\r\nhost: a\r\n\r\n')).toEqual({})
})

test('a command for Redis shows its key and whether it sets an expiry', () => {
  expect(commandFacts(['set', 'lock', 'me', 'px', '1000', 'NX'])).toEqual({ key: digest('lock'), timed: true })
  expect(commandFacts(['SET', 'lock', 'EX', 'NX'])).toEqual({ key: digest('lock'), timed: false })
  expect(commandFacts(['evalsha', 'abc', '1', 'lock', 'me']).key).toBe(digest('lock'))
})

test('the id and the delivery mode of a message are found after its other properties', () => {
  const frame = (properties: string) => Buffer.concat([Buffer.alloc(19), Buffer.from(properties, 'latin1')])
  expect(messageFacts(frame('\xb0\x80\x01j\0\0\0\x02xy\x02\x03m-1\xce'))).toEqual({
    persistent: true,
    key: digest('m-1'),
  })
  expect(messageFacts(frame('\0\0\xce'))).toEqual({ persistent: false })
})
