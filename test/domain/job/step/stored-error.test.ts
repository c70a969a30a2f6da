import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { decodeThrown, encodeThrown, THROWN_BYTES_MAX } from '../../../../src/domain/job/step/stored-error.ts'

const again = (thrown: unknown) => decodeThrown(encodeThrown(thrown))

test('a stored error keeps its plain fields and those of its causes, and loses its class', () => {
  class Taken extends Error {
    override name = 'Taken'
  }
  const cause = Object.assign(new Error('duplicate'), { code: '23505' })
  const error = again(Object.assign(new Taken('no seat', { cause }), { meta: { target: ['id'] }, at: new Date() }))
  expect(error).toBeInstanceOf(Error)
  expect(error).toMatchObject({ name: 'Taken', message: 'no seat', cause: { code: '23505' }, meta: { target: ['id'] } })
  expect(error).not.toBeInstanceOf(Taken)
  expect(error).not.toHaveProperty('at')
})

test('an error of another realm, as under Jest, keeps its cause', () => {
  const made = "new TypeError('fetch failed', { cause: Object.assign(new Error('reset'), { code: 'ECONNRESET' }) })"
  expect(again(runInNewContext(made))).toMatchObject({ name: 'TypeError', cause: { code: 'ECONNRESET' } })
})

test.each([['text'], [7], [null], [undefined], [{ code: 'SOLD_OUT' }]])('a thrown %j comes back as it was', (value) => {
  expect(again(value)).toEqual(value)
})

test('the credentials in the error of an HTTP client are not stored', () => {
  const config = { headers: { Authorization: 'sk_secret' }, data: 'sk_secret' }
  const error = Object.assign(new Error('refused'), {
    config,
    response: { status: 409, config, headers: config.headers },
  })
  expect(encodeThrown(error)).not.toContain('sk_secret')
  expect(again(error)).toMatchObject({ response: { status: 409 } })
})

test('an error that is huge, circular or throws when it is read is stored within the bound, with its codes', () => {
  const long = '\0€\ud800'.repeat(100_000)
  const error = Object.assign(new Error(long, { cause: { code: 'INNER' } }), { rows: Array(100_000).fill({ long }) })
  Object.defineProperty(error, 'broken', { enumerable: true, get: () => JSON.parse('') })
  Object.assign(error, { self: error, big: 1n, code: 'OUTER' })
  expect(Buffer.byteLength(encodeThrown(error))).toBeLessThanOrEqual(THROWN_BYTES_MAX)
  expect(again(error)).toMatchObject({ code: 'OUTER', cause: { code: 'INNER' } })
})
