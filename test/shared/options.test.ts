/** An error about an option shows a harmless value, hides a confidential one, and suggests the name that was meant. */
import { expect, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { choiceOption, functionOption, refuseUnknownOptions } from '../../src/shared/options.ts'

const pool = { connect: () => Promise.reject(new Error('options are checked without a database')) }
const once = createOnce({ store: postgres(pool) })
const KNOWN = ['key', 'handle', 'handlers', 'signal', 'timeZone', 'timeoutMs', 'attemptsMax', 'minMs', 'maxMs']

test.each([
  ['timezone', 'timeZone'],
  ['time_zone', 'timeZone'],
  ['singal', 'signal'],
  ['handlrs', 'handlers'],
  ['timeout', 'timeoutMs'],
  ['timeoutSeconds', 'timeoutMs'],
  ['maxAttempts', 'attemptsMax'],
  ['max', 'maxMs'],
])('the unknown option %s suggests %s', (given, meant) => {
  expect(() => refuseUnknownOptions('call', { [given]: 1 }, KNOWN)).toThrow(`"${given}" (did you mean "${meant}"?)`)
})

test.each(['id', 'colour', ''])('the unknown option "%s" gets no far-fetched suggestion', (given) => {
  expect(() => refuseUnknownOptions('call', { [given]: 1 }, KNOWN)).toThrow(`"${given}"; the options are`)
})

test('harmless values are shown', () => {
  const kind = once.define('report', { handler: () => null })
  expect(() => once.schedule('daily', { cron: '@daily', timeZone: 'London', kind, payload: null })).toThrow(
    'got "London"',
  )
  expect(() => postgres(pool, { schema: 'My-Shop' })).toThrow('got "My-Shop"')
  expect(() => postgres(pool, { acquireTimeoutMs: '5s' as never })).toThrow(/^acquireTimeoutMs .* got "5s"$/)
  expect(() => postgres(pool, { transactionsMax: false as never })).toThrow('got false')
})

test.each([
  'postgres://ann:hunter2@127.0.0.1:1/shop',
  'https://hooks.example/abc',
  'password=hunter2',
  'whsec_abc',
  'Authorization: Bearer abc',
  '0f8fad5b-d9cb-469f-a165-70867728950e',
  'c2VjcmV0c2VjcmV0c2VjcmV0',
  '{"card":"4242"}',
])('%s is hidden even in an option that is harmless', (value) => {
  expect(() => choiceOption('mode', value, ['run'], 'run')).toThrow(/got a string of \d+ characters$/)
})

test('text in place of the options, of a key or of a payload is hidden', () => {
  expect(() => refuseUnknownOptions('call', 'order-7' as never, KNOWN)).toThrow('got a string of 7')
  for (const name of ['key', 'payload'])
    expect(() => functionOption(name, 'order-7' as never)).toThrow('got a string of 7')
})
