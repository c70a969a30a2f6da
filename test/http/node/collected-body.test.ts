/** Earlier middleware that listens for the body, and goes on before its end. */
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

test('the fingerprint has the whole body that a listener collects, also if it arrives in parts', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  let firstPart: Promise<unknown> = Promise.resolve()
  let sendRest = () => {}
  const app = express().use((req, _res, next) => {
    const kept = Object.assign(req, { rawBody: '' })
    firstPart = event(req, 'data')
    req.on('data', (chunk) => (kept.rawBody += String(chunk)))
    next()
  })
  const scope = async () => {
    await firstPart
    sendRest()
    return 'acme'
  }
  app.post('/pay', idempotency(once, { scope }), (_req, res) => res.status(201).end())
  const server = app.listen(0, '127.0.0.1')
  await event(server, 'listening')
  onTestFinished(() => void server.close())

  const headers = { 'idempotency-key': randomUUID(), 'content-type': 'application/json' }
  const { port } = server.address() as AddressInfo
  const post = async (cents: number) => {
    const request = http.request({ host: '127.0.0.1', port, path: '/pay', method: 'POST', headers, agent: false })
    sendRest = () => void request.end(`${cents}}`)
    request.write('{"cents":')
    const [response] = (await event(request, 'response')) as [http.IncomingMessage]
    return response.resume().statusCode
  }
  expect([await post(100), await post(999), await post(100)]).toEqual([201, 422, 201])
})
