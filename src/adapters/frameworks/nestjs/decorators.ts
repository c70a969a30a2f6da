/**
 * Decorators: they only write metadata, so a unit test that calls a handler calls the application's own function.
 *
 * @module
 */

import { onceOf } from '../../../http/handler/attach-context.ts'
import type { RouteOptions } from '../../../http/options.ts'
import { shown } from '../../../shared/options.ts'
import { addCheck } from './controller-check.ts'
import { addDecoration, type Controller } from './decorated-handler-registry.ts'
import type { NestRequest } from './interceptor.ts'
import { addParameter } from './metadata.ts'

/**
 * Guards a handler, or the handlers of a class that write. It needs `IdempotencyModule` or
 * `idempotencyForDecorated`. Options of a method override those of its class, and these override those of the module.
 * `false` leaves one method of a guarded class unguarded.
 *
 * @remarks
 * On a GET handler or a service's method it stops the start of the application. Without the module, a marked route responds with
 * 500. Unit tests of controllers need neither the module nor a database.
 *
 * A handler that is replaced at run time, as by OpenTelemetry or `bind`, keeps its guard if it keeps the method's name or metadata.
 * Otherwise it fails, or runs with a warning if it may be an unmarked method.
 *
 * @throws {TypeError} `options` is neither an object nor `false`.
 * @example
 * ```ts
 * @Controller('orders')
 * class OrdersController {
 *   @Post()
 *   @Idempotent({ whenInProgress: 'wait' })
 *   create(@Req() request: NestRequest) {
 *     return { received: request.body }
 *   }
 * }
 * ```
 */
export function Idempotent<Req extends object = NestRequest>(
  options: Partial<RouteOptions<Req>> | false = {},
): (target: object, name?: string | symbol, descriptor?: PropertyDescriptor) => void {
  if (options !== false && typeof options !== 'object') {
    throw new TypeError(`@Idempotent() takes an object with options, or false, got ${shown(options)}`)
  }
  return (target, name, descriptor) => {
    const controller = (name === undefined ? target : target.constructor) as Controller
    addDecoration(controller, name, options, descriptor?.value)
    addCheck(controller)
  }
}

/**
 * Passes the context of a guarded handler as a parameter: `@OnceContext() { tx, outbox }: LiveRouteContext<PoolClient>`.
 * A request that is not guarded fails with a TypeError.
 */
export function OnceContext(): (target: object, name: string | symbol, index: number) => void {
  return (target, name, index) =>
    addParameter(target.constructor, name, index, (context) =>
      // `onceOf` uses its first argument only for the type.
      onceOf(undefined as never, context.switchToHttp().getRequest() as object),
    )
}
