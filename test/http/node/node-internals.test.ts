/** The private members of Node.js that guarded routes depend on, and the copy of an arriving body that builds on them. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import http2 from 'node:http2'
import net, { type AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { readBeforeParser } from '../../../src/http/node/body.ts'
import {
  arrivesUnread,
  currentResponseOf,
  hasArrived,
  ownsSocket,
  setClosed,
  setSocket,
} from '../../../src/patches/http/internals.ts'
import { canCopyArrivingBody } from '../../../src/patches/http/request-overlay.ts'

async function listen(server: net.Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** A request whose head has arrived, and whose four bytes of body are not sent yet. */
async function begun() {
  const server = http.createServer()
  const caller = net.connect(await listen(server), '127.0.0.1')
  onTestFinished(() => void caller.destroy())
  caller.write('POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 4\r\n\r\n')
  const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  return { caller, request, response }
}

describe('Node.js', () => {
  test('a socket knows its current response', async () => {
    const { request, response } = await begun()
    expect(currentResponseOf(request.socket)).toBe(response)
    await once(response.end(), 'close')
    expect(currentResponseOf(request.socket)).toBeUndefined()
  })

  test('the traces of a hang-up can be removed from a response', async () => {
    const { caller, response } = await begun()
    caller.destroy()
    await once(response, 'close')
    expect([response.closed, response.destroyed]).toEqual([true, true])
    setClosed(response, false)
    setSocket(response, null)
    expect([response.closed, response.destroyed, response.socket]).toEqual([false, false, null])
  })

  test('a body of HTTP/1 arrives without a reader, and its end is visible before the event', async () => {
    const { caller, request, response } = await begun()
    expect([ownsSocket(request), ownsSocket(response), arrivesUnread(request)]).toEqual([true, true, true])
    expect(hasArrived(request)).toBe(false)
    caller.write('abcd')
    await vi.waitUntil(() => hasArrived(request), { timeout: 10_000 })
    expect(request.readableEnded).toBe(false)
  })

  test('a request of HTTP/2 has no socket of its own, and its body needs a reader', async () => {
    const server = http2.createServer()
    const session = http2.connect(`http://127.0.0.1:${await listen(server)}`)
    onTestFinished(() => session.close())
    session.request({ ':method': 'POST' }).end('abcd').resume()
    const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
    response.end()
    expect([ownsSocket(request), ownsSocket(response), arrivesUnread(request)]).toEqual([false, false, false])
  })
})

describe('a body that is copied while it arrives', () => {
  const WHOLE = { bytes: Buffer.from('abcd'), contentDecoded: false }

  function copy(request: IncomingMessage, bytesMax = 100): Promise<unknown> {
    expect(canCopyArrivingBody(request, 4)).toBe(true)
    return new Promise((resolve) => readBeforeParser(request, bytesMax, resolve))
  }

  test.each(['4', '3', '5'])('is whole for guard and parser if middleware sets its length to %s', async (length) => {
    const { caller, request } = await begun()
    request.headers['content-length'] = length
    const copying = copy(request)
    caller.write('ab')
    await vi.waitUntil(() => request.readableLength === 2, { timeout: 10_000 })
    caller.write('cd')
    expect(await copying).toEqual(WHOLE)
    expect(await text(request)).toBe('abcd')
  })

  test.each(['4', '3'])('is refused above the limit if its length is given as %s', async (length) => {
    const { caller, request } = await begun()
    request.headers['content-length'] = length
    const copying = copy(request, 3)
    caller.write('abcd')
    expect(await copying).toBe('too-large')
  })

  test('stays readable for a late parser after the caller has hung up', async () => {
    const { caller, request, response } = await begun()
    const copying = copy(request)
    caller.end('abcd')
    await once(response, 'close')
    expect(await copying).toEqual(WHOLE)
    expect([request.destroyed, request.socket.readable]).toEqual([false, true])
    expect(String(request.read())).toBe('abcd')
  })

  test('reaches the parser in the async context of the earlier hooks', async () => {
    const { caller, request } = await begun()
    const tenant = new AsyncLocalStorage<string>()
    const seen = new Promise((resolve) => {
      tenant.run('acme', () => readBeforeParser(request, 100, () => resolve(tenant.getStore())))
    })
    caller.write('abcd')
    expect(await seen).toBe('acme')
  })
})
