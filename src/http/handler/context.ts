/**
 * Context: attaches the handler's context to the framework's request, where `onceOf` finds it.
 *
 * @module
 */

import type { Once } from '../../once.ts'
import type { HandlerContext } from '../exchange.ts'

/** A member and no WeakMap: entries of one for each request are work for the garbage collector. */
const CONTEXT = Symbol.for('effectively-once context')

/**
 * Also sets the member `once`. A request of Node.js has a method of that name, which body parsers call, so there it stays
 * callable.
 */
export function lendContext<Tx>(request: object, context: HandlerContext<Tx>): void {
  Object.defineProperty(request, CONTEXT, { configurable: true, enumerable: false, value: context, writable: true })
  const inherited: unknown = Reflect.get(request, 'once')
  const value = typeof inherited === 'function' ? callable(inherited, context) : context
  Object.defineProperty(request, 'once', { configurable: true, enumerable: false, value, writable: true })
}

function callable(inherited: object, context: object): object {
  const once = function (this: unknown, ...args: unknown[]): unknown {
    return Reflect.apply(inherited as (...all: unknown[]) => unknown, this, args)
  }
  once[CONTEXT] = context as HandlerContext<unknown>
  return Object.defineProperties(once, MEMBERS)
}

const NAMES = ['tx', 'outbox', 'now', 'signal', 'key', 'operationRef', 'op'] as const

/** The same functions for all requests: see ../../domain/transaction/context.ts. */
const MEMBERS: PropertyDescriptorMap = Object.fromEntries(
  NAMES.map((name) => [
    name,
    {
      configurable: true,
      enumerable: true,
      get(this: { readonly [CONTEXT]: HandlerContext<unknown> }): unknown {
        return this[CONTEXT][name]
      },
    },
  ]),
)

/**
 * Returns the context of a guarded handler: `tx`, `outbox`, `now`, `signal`, `key` and `operationRef`.
 *
 * @param _once - The object from `createOnce`. It determines the type of `tx`.
 * @throws {TypeError} The request is not guarded.
 */
export function onceOf<Tx>(_once: Once<Tx>, request: object): HandlerContext<Tx> {
  const context = (request as { readonly [CONTEXT]?: HandlerContext<unknown> })[CONTEXT]
  if (context === undefined)
    throw new TypeError(
      'onceOf: this request is not guarded. Add idempotency() to the route, or the method to its option methods, or remove observe: true',
    )
  return context as HandlerContext<Tx>
}
