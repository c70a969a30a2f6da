/**
 * The door `effectively-once/koa`: guarded routes on Koa 2 and 3.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { Guard } from '../../../http/guard.ts'
import { lendContext } from '../../../http/handler/context.ts'
import { guardNode } from '../../../http/node/exchange.ts'
import { sendWhole } from '../../../http/node/whole.ts'
import type { RouteOptions } from '../../../http/options.ts'
import { type StatusOptions, StatusResource } from '../../../http/status.ts'
import type { Once } from '../../../once.ts'

export type { EncryptionKeys } from '../../../encryption/key-ring.ts'
export type { AtomicHandlerContext, HandlerContext, RunHandlerContext } from '../../../http/exchange.ts'
export { onceOf } from '../../../http/handler/context.ts'
export type * from '../../../http/options.ts'
export type { HeaderList, WholeResponse } from '../../../http/response/response.ts'
export type { StatusOptions } from '../../../http/status.ts'

/** The part of Koa's context that this package uses. */
export interface KoaContext {
  readonly req: IncomingMessage
  readonly res: ServerResponse
  readonly originalUrl: string
  readonly request: object
  /** Returns a header of the request, for `scope` and other options. */
  get(name: string): string
  /** False: Koa does not send a response. */
  respond?: boolean | undefined
}

/** A middleware as `app.use` and routers take it. */
export type KoaMiddleware = (context: KoaContext, next: () => Promise<unknown>) => Promise<void>

/**
 * Guards the middleware after it. For each idempotency key it runs once, in a database transaction that also stores the
 * key and the response. The response is sent after the commit, and a retry gets it again. Errors that Koa turns into a
 * 4xx response are stored too.
 *
 * Write through `onceOf(once, ctx).tx`. Without @koa/router, set `operation`, because Koa does not know the path of the
 * route.
 *
 * @throws {TypeError} An option is missing, unknown or out of range.
 * @example
 * router.post('/orders', idempotency(once, { scope: (ctx: Koa.Context) => ctx.state.tenant }), async (ctx) => {
 *   const { rows } = await onceOf(once, ctx).tx.query('insert into orders default values returning id')
 *   ctx.status = 201
 *   ctx.body = rows[0]
 * })
 */
export function idempotency<Tx, Ctx extends KoaContext = KoaContext>(
  once: Once<Tx>,
  options: RouteOptions<Ctx>,
): KoaMiddleware {
  const guard = new Guard<Tx, Ctx>('idempotency', once, options)
  return (context, next) =>
    new Promise<void>((resolve, reject) => {
      const run = () => {
        next().then(() => resolve(), reject)
      }
      const exchange = {
        request: context as Ctx,
        raw: context.req,
        response: context.res,
        target: context.originalUrl,
        template: templateOf(context),
        parsed: context.request,
      }
      guardNode(guard, exchange, {
        start: (handed) => {
          lendContext(context, handed)
          run()
        },
        unguarded: run,
        failed: reject,
        send: (answer) => {
          context.respond = false
          sendWhole(context.res, answer)
          resolve()
        },
      })
    })
}

/**
 * Returns the state and result of an operation, for routes with `whenInProgress: 'accept'`:
 * `router.get('/operations/:ref', operationStatus(once, { scope }))`.
 *
 * @throws {TypeError} An option is missing, unknown or out of range.
 */
export function operationStatus<Tx, Ctx extends KoaContext = KoaContext>(
  once: Once<Tx>,
  options: StatusOptions<Ctx>,
): KoaMiddleware {
  const status = new StatusResource<Tx, Ctx>('operationStatus', once, options)
  return async (context) => {
    const answer = await status.answer(context as Ctx, context.originalUrl)
    context.respond = false
    sendWhole(context.res, answer)
  }
}

/** @koa/router stores the matched route on the context. */
function templateOf(context: KoaContext): string | undefined {
  const route: unknown = Reflect.get(context, '_matchedRoute')
  return typeof route === 'string' ? route : undefined
}
