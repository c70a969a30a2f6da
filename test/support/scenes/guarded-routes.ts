/** Express with guarded routes that a test adds while it runs. */
import { randomUUID } from 'node:crypto'
import { once as eventOf } from 'node:events'
import type { AddressInfo } from 'node:net'
import express, { type Express, type RequestHandler } from 'express'
import { onTestFinished } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import type { LiveOnce } from '../../../src/index.ts'

export interface GuardedRoutes {
  readonly app: Express
  readonly address: string
  /** Adds a route, and returns the function that posts to it. */
  readonly route: (handler: RequestHandler) => (key?: string | null) => Promise<{ status: number; body: string }>
}

export async function guardedRoutes<Tx>(once: LiveOnce<Tx>): Promise<GuardedRoutes> {
  const app = express()
  const server = app.listen(0, '127.0.0.1')
  await eventOf(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  function route(handler: RequestHandler) {
    const path = `/${randomUUID()}`
    app.post(path, idempotency(once, { scope: () => 'shop', required: false, timeoutMs: 60_000 }), handler)
    return async (key: string | null = randomUUID()) => {
      const response = await fetch(address + path, { method: 'POST', headers: key ? { 'idempotency-key': key } : {} })
      return { status: response.status, body: await response.text() }
    }
  }
  return { app, address, route }
}
