/**
 * Response overlay: replaces the public members of one `ServerResponse`, so that every use of it reaches its holder.
 *
 * All responses get the same functions, which look the holder up and are never removed. Closures as getters, or a deleted
 * member, would give each response its own hidden class and slow down all code that touches it.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { RELEASE } from '../../shared/process-wide.ts'

/** Headers after the body, as `addTrailers` takes them. */
export type Trailers = Parameters<ServerResponse['addTrailers']>[0]

/** Receives the calls of a response's methods. */
export interface Holder {
  /** false: `headersSent` and `writableEnded` show the real state. */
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
  /** The connection closes. The response emits `close` only later. */
  connectionCloses(error: Error | undefined): void
  /** Whether headers may still change; false drops the change. Throws as Node.js does after the head is written. */
  mayChangeHeaders(change: string): boolean
}

/** The member of a response that refers to its holder. */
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

/** The current or former holder of a response. */
export function holderOf(response: ServerResponse): Holder | undefined {
  return (response as ServerResponse & { readonly [HELD]?: Holder })[HELD]
}

/** Makes changes of headers ask the holder. Needed only after the head, because until then all of them are allowed. */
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

/** A held response looks as if the handler's writes had been sent. */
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

/** The inherited member that the overlay hides. */
function nativeMember(response: ServerResponse, name: string): unknown {
  return Reflect.get(Object.getPrototypeOf(response) as object, name, response)
}

function heldBy(response: ServerResponse): Holder {
  return holderOf(response) as Holder
}
