/**
 * Http client: starts the server of ./http-child.ts, and sends requests to it.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { once as event } from 'node:events'
import http from 'node:http'
import { startProgram } from './program.ts'

const BODY = JSON.stringify({ customer: 'c-7', amountCents: 4_200 })

interface Ports {
  readonly hono: number
  readonly fastify: number
  readonly express: number
}

export interface Server extends Ports {
  readonly child: ChildProcess
  rss(): Promise<number>
}

export interface Got {
  readonly text: string
  readonly replayed: boolean
  readonly receivedAt: number
}

export function post(agent: http.Agent, port: number, path: string, key: string | undefined): Promise<Got> {
  const headers = { 'content-type': 'application/json', ...(key === undefined ? {} : { 'idempotency-key': key }) }
  return send(agent, port, path, { headers, body: BODY }, 201)
}

export function send(
  agent: http.Agent,
  port: number,
  path: string,
  content: { readonly headers: Readonly<Record<string, string>>; readonly body: string },
  status: number,
): Promise<Got> {
  return new Promise((resolve, reject) => {
    const headers = { ...content.headers, 'content-length': content.body.length }
    const request = http.request({ agent, host: '127.0.0.1', port, path, method: 'POST', headers }, (response) => {
      let text = ''
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => {
        text += chunk
      })
      response.on('error', reject)
      response.on('end', () => {
        if (response.statusCode !== status) reject(new Error(`${path}: ${response.statusCode} ${text.slice(0, 200)}`))
        resolve({ text, replayed: response.headers['idempotent-replayed'] === 'true', receivedAt: Date.now() })
      })
    })
    request.on('error', reject)
    request.end(content.body)
  })
}

/** @param env - Added to the environment of the server. */
export async function startServer(url: string, env: Readonly<Record<string, string>> = {}): Promise<Server> {
  const child = await startProgram('http-child.ts', [], { ...env, DATABASE_URL: url })
  const signal = AbortSignal.timeout(60_000)
  const exited = event(child, 'exit', { signal }).then(() => {
    throw new Error('the server ended before it was ready')
  })
  exited.catch(() => {})
  const [ports] = (await Promise.race([event(child, 'message', { signal }), exited])) as [Ports]
  return {
    ...ports,
    child,
    async rss() {
      child.send('memory')
      const [said] = (await event(child, 'message')) as [{ readonly rss: number }]
      return said.rss
    },
  }
}
