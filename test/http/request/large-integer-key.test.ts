/** A key in a field of JSON may be an integer that a number would round. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency as onExpress } from '../../../src/adapters/frameworks/express/index.ts'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'

function debits() {
  const options = { scope: () => 'acme', operation: 'POST /debit', keyFrom: { field: 'bet.id' } }
  const route = idempotency(createOnce({ store: memory(), quiet: true }), options, (_, { key }) =>
    Response.json({ key, run: randomUUID() }),
  )
  const headers = { 'content-type': 'application/json' }
  return async (id: string) =>
    (await (
      await route(new Request('http://127.0.0.1/debit', { method: 'POST', headers, body: `{"bet":{"id":${id}}}` }))
    ).json()) as { key?: string; code?: string }
}

test('neighbouring integers above 2^53 are two keys, and a retry is replayed', async () => {
  const debit = debits()
  const ids = ['1879237492837492737', '1879237492837492738', '-1879237492837492737', '9'.repeat(255)]
  const answers = await Promise.all(ids.map(debit))
  expect(answers.map(({ key }) => key)).toEqual(ids)
  expect(await Promise.all(ids.map(debit))).toEqual(answers)
})

test.for(['1.5', '1e30', '1879237492837492737.5', '9'.repeat(256)])('another number is no key: %s', async (id) => {
  expect(await debits()(id)).toMatchObject({ code: 'IDEMPOTENCY_KEY_INVALID' })
})

test('if a parser has rounded the key, the request is refused, and a warning names the cure', async () => {
  const messages: string[] = []
  const once = createOnce({ store: memory(), onEvent: ({ message }) => messages.push(message) })
  const guard = onExpress(once, { scope: () => 'acme', keyFrom: { field: 'id' } })
  const served = await listen(http.createServer(express().post('/debit', express.json(), guard)))
  onTestFinished(() => served.close())
  const sent = { path: '/debit', headers: { 'content-type': 'application/json' }, body: '{"id":9007199254740993}' }
  expect((await send(served.port, sent)).status).toBe(400)
  expect(messages).toContainEqual(expect.stringContaining('Put the guard before that parser'))
})
