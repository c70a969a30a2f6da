/** Reading a response of `@hono/node-server` before it has made a real one. */
import { expect, test } from 'vitest'
import { peekLightResponse } from '../../../src/http/fetch/hono-node-response.ts'
import { getRequestListener } from '../../support/http/vendors.ts'

const textOf = (response: Response) => peekLightResponse(response)?.text

const Real = Response
// From here on `Response` is the host's.
getRequestListener(async () => new Response())

test('the text of a light response can be read, and is null without a body', () => {
  expect(Response).not.toBe(Real)
  expect(textOf(new Response('a ü', { status: 201, headers: { 'x-more': 'yes' } }))).toBe('a ü')
  expect(textOf(new Response('', { status: 201 }))).toBe('')
  expect(textOf(new Response(null, { status: 204 }))).toBeNull()
})

test('a light response is not read if its body was used or is not text', () => {
  const begun = new Response('a')
  expect(begun.bodyUsed).toBe(false)
  expect(textOf(begun)).toBeUndefined()
  expect(textOf(new Response(new Uint8Array([1])))).toBeUndefined()
})

test('a real response is not taken for a light one', () => {
  expect(textOf(new Real('a'))).toBeUndefined()
})
