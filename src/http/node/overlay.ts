/**
 * Overlay: what is laid over a `ServerResponse`, so that every use of it comes to whoever holds it.
 *
 * What is laid on a response is the same function for all of them, is never taken off again, and asks what the response
 * is held by: functions and getters of its own, or a deleted member, would give every response a hidden class of its own,
 * and make all code of node and the framework that touches it slow.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { RELEASE } from '../../shared/process-wide.ts'

/** Headers behind the body, as `addTrailers` takes them. */
export type Trailers = Parameters<ServerResponse['addTrailers']>[0]

/** Who holds a response. Its methods get what was meant for the response. */
export interface Holder {
  /** false: what is asked of the response is asked of the response itself. */
  readonly isHolding: boolean
  readonly hasHead: boolean
  readonly hasEnded: boolean
  writeHead(args: unknown[]): ServerResponse
  write(args: unknown[]): boolean
  end(args: unknown[]): ServerResponse
  flushHeaders(): void
  addTrailers(trailers: Trailers): void
  destroy(error?: Error): ServerResponse
  emit(event: string, args: unknown[]): boolean
  /** Somebody closes the connection; the response is told later, by `emit`. */
  connectionCloses(error: Error | undefined): void
  /** Whether headers may still change; false drops the change. Throws what node throws once the head is written. */
  mayChangeHeaders(change: string): boolean
}

/** What a response is held by. */
const HELD = Symbol.for(`${RELEASE} held`)

type Method = (this: ServerResponse, ...args: never[]) => unknown
type Methods<Name extends string> = Record<Name, Method>

/** The methods from before the overlay, of Node.js or of outer middleware. Call them on the response. */
export type NativeMethods = Readonly<Methods<'write' | 'end' | 'writeHead' | 'emit' | 'addTrailers' | 'destroy'>>

type Redirected = keyof NativeMethods | 'flushHeaders' | 'writeContinue' | 'writeProcessing' | 'writeEarlyHints'

/** Redirects each method of the response to the method of `holder` with the same name, except those that change headers. */
export function redirectMethods(response: ServerResponse, holder: Holder): NativeMethods {
  const own: Methods<Redirected> & { [HELD]?: Holder } = response
  const { write, end, writeHead, emit, addTrailers, destroy } = own
  own[HELD] = holder
  // One by one, because V8 caches each of these assignments, but not those of `Object.assign` or of a loop.
  own.writeHead = METHODS.writeHead
  own.write = METHODS.write
  own.end = METHODS.end
  own.flushHeaders = METHODS.flushHeaders
  own.addTrailers = METHODS.addTrailers
  own.writeContinue = METHODS.writeContinue
  own.writeProcessing = METHODS.writeProcessing
  own.writeEarlyHints = METHODS.writeEarlyHints
  own.destroy = METHODS.destroy
  own.emit = METHODS.emit
  Object.defineProperty(response, 'headersSent', SHADOWS.headersSent)
  Object.defineProperty(response, 'writableEnded', SHADOWS.writableEnded)
  return { write, end, writeHead, emit, addTrailers, destroy }
}

/** Who holds a response, or has held it. */
export function holderOf(response: ServerResponse): Holder | undefined {
  return (response as ServerResponse & { readonly [HELD]?: Holder })[HELD]
}

/** Changes of headers are asked about as well. Laid when it matters: until the head is written all of them are allowed. */
export function watchHeaderChanges(response: ServerResponse): void {
  const own: Methods<keyof typeof HEADER_WRITERS> = response
  if (own.setHeader === HEADER_WRITERS.setHeader) return
  own.setHeader = HEADER_WRITERS.setHeader
  own.appendHeader = HEADER_WRITERS.appendHeader
  own.removeHeader = HEADER_WRITERS.removeHeader
  own.setHeaders = HEADER_WRITERS.setHeaders
}

const METHODS: Methods<Redirected> = {
  writeHead(this: ServerResponse, ...args: unknown[]): ServerResponse {
    return heldBy(this).writeHead(args)
  },
  write(this: ServerResponse, ...args: unknown[]): boolean {
    return heldBy(this).write(args)
  },
  end(this: ServerResponse, ...args: unknown[]): ServerResponse {
    return heldBy(this).end(args)
  },
  flushHeaders(this: ServerResponse): void {
    heldBy(this).flushHeaders()
  },
  addTrailers(this: ServerResponse, trailers: Trailers): void {
    heldBy(this).addTrailers(trailers)
  },
  // Interim answers would leave before the commit.
  writeContinue(callback?: () => void): void {
    callback?.()
  },
  writeProcessing(callback?: () => void): void {
    callback?.()
  },
  writeEarlyHints(_hints: unknown, callback?: () => void): void {
    callback?.()
  },
  destroy(this: ServerResponse, error?: Error): ServerResponse {
    return heldBy(this).destroy(error)
  },
  emit(this: ServerResponse, event: string, ...args: unknown[]): boolean {
    return heldBy(this).emit(event, args)
  },
}

/** While it is held, the response tells what the handler has done. */
const SHADOWS = {
  headersSent: {
    configurable: true,
    get(this: ServerResponse): unknown {
      const held = heldBy(this)
      return held.isHolding ? held.hasHead : nativeMember(this, 'headersSent')
    },
  },
  writableEnded: {
    configurable: true,
    get(this: ServerResponse): unknown {
      const held = heldBy(this)
      return held.isHolding ? held.hasEnded : nativeMember(this, 'writableEnded')
    },
  },
}

const HEADER_WRITERS = {
  setHeader: headerWriter('setHeader', 'set'),
  appendHeader: headerWriter('appendHeader', 'append'),
  removeHeader: headerWriter('removeHeader', 'remove'),
  setHeaders: headerWriter('setHeaders', 'set'),
}

/** @param change - The verb in the error message of Node.js. */
function headerWriter(name: string, change: string): Method {
  return function (...args): unknown {
    if (!heldBy(this).mayChangeHeaders(change)) return this
    return Reflect.apply(nativeMember(this, name) as Method, this, args)
  }
}

/** What a response would have of its own without what is laid over it. */
function nativeMember(response: ServerResponse, name: string): unknown {
  return Reflect.get(Object.getPrototypeOf(response) as object, name, response)
}

function heldBy(response: ServerResponse): Holder {
  return holderOf(response) as Holder
}
