/**
 * Routes: an Express server, and callers that each have their own scope and key.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import express, { type RequestHandler } from 'express'
import type * as ExpressModule from '../../src/adapters/frameworks/express/index.ts'
import type { LiveOnce } from '../../src/index.ts'
import { DIST } from '../subject.ts'

const { idempotency } = (await import(new URL('frameworks/express/index.js', DIST).href)) as typeof ExpressModule

/** Sends a request, and closes its socket after `waitLimitMs`. Any status but 201 and 503 is an error. */
export type Call = (waitLimitMs?: number) => Promise<'served' | 'refused' | 'left'>

export type AddRoute = (work: (response: http.ServerResponse) => Promise<void>) => Call

export interface Routes {
  readonly guarded: AddRoute
  readonly bare: AddRoute
  close(): void
}

export async function startRoutes<Tx>(once: LiveOnce<Tx>): Promise<Routes> {
  const app = express().use(express.json())
  const server = http.createServer(app).listen(0, '127.0.0.1')
  await event(server, 'listening')
  const { port } = server.address() as AddressInfo
  const behind =
    (...guards: RequestHandler[]): AddRoute =>
    (work) => {
      const path = `/${randomUUID()}`
      app.post(path, ...guards, (_request, response, next) => {
        work(response).then(() => response.status(201).json({}), next)
      })
      return (waitLimitMs = 30_000) => post(`http://127.0.0.1:${port}${path}`, AbortSignal.timeout(waitLimitMs))
    }
  return {
    guarded: behind(idempotency(once, { scope: () => randomUUID() })),
    bare: behind(),
    close: () => server.close().closeAllConnections(),
  }
}

function post(url: string, signal: AbortSignal): ReturnType<Call> {
  const headers = { 'content-type': 'application/json', 'idempotency-key': randomUUID() }
  return new Promise((resolve, reject) => {
    const request = http.request(url, { method: 'POST', headers, signal }, (response) => {
      const { statusCode } = response.resume()
      if (statusCode === 201) resolve('served')
      else if (statusCode === 503) resolve('refused')
      else reject(new Error(`a route responded with ${statusCode}`))
    })
    request.on('error', (error) => (signal.aborted ? resolve('left') : reject(error))).end('{}')
  })
}
