/** A route that charges and books, with the job that finishes it. Shared by tests and the process that they kill. */
import type pg from 'pg'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { type RouteOptions } from '../../../src/http/options.ts'
import type { LiveOnce, LiveOp } from '../../../src/index.ts'
import type { Charge } from './charge.ts'

export type Steps = (op: LiveOp<pg.PoolClient>, charge: Charge) => Promise<unknown>
export type Post = (reference: string) => Promise<Response>

export const chargeOf = (reference: string): Charge => ({ reference, delivery: 'keyed' })

/** The key of a request is `key-` and its reference. An error of the handler becomes a 500, as in a framework. */
export function checkout(
  once: LiveOnce<pg.PoolClient>,
  steps: Steps,
  job?: { readonly name: string; readonly version: number },
  options?: Partial<RouteOptions<Request>>,
): Post {
  const route = idempotency(
    once,
    {
      scope: () => 'acme',
      mode: 'run',
      finish: job && { job, payload: (_request, body) => body.json(), status: 201 },
      ...options,
      operation: 'POST /checkout',
    },
    async (request, { op }) => {
      const result = await steps(op, (await request.json()) as Charge)
      return result instanceof Response ? result : Response.json(result, { status: 201 })
    },
  )
  return (reference) => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': `key-${reference}` }
    const init = { method: 'POST', headers, body: JSON.stringify(chargeOf(reference)) }
    return route(new Request('http://127.0.0.1/checkout', init)).catch(() => new Response(null, { status: 500 }))
  }
}
