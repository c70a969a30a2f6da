/** What the responses of `@hono/node-server` tell before there is a real one. */
import { expect, test } from 'vitest'
import { peekLightResponse } from '../../src/http/fetch/light-response.ts'
import { getRequestListener } from './vendors.ts'

const textOf = (response: Response) => peekLightResponse(response)?.text

const Real = Response
// From here on `Response` is the host's.
getRequestListener(async () => new Response())

test('a response of the host tells its text, and that it has none', () => {
  expect(Response).not.toBe(Real)
  expect(textOf(new Response('a ü', { status: 201, headers: { 'x-more': 'yes' } }))).toBe('a ü')
  expect(textOf(new Response('', { status: 201 }))).toBe('')
  expect(textOf(new Response(null, { status: 204 }))).toBeNull()
})

test('it tells nothing once its body was asked for, nor when that is no text', () => {
  const begun = new Response('a')
  expect(begun.bodyUsed).toBe(false)
  expect(textOf(begun)).toBeUndefined()
  expect(textOf(new Response(new Uint8Array([1])))).toBeUndefined()
})

test('a real response tells nothing', () => {
  expect(textOf(new Real('a'))).toBeUndefined()
})
