/**
 * Buffered request: Hono's view of a request whose body the guard has read.
 *
 * A whole `Request` with these bytes costs as much as the rest of the guard's work on it. Handlers hardly need one: they
 * read `json()` or `text()`, headers and the URL, and those come from the bytes and the original request. Only `raw` makes
 * a new one.
 *
 * All requests share one prototype with these methods, which inherits from Hono's, and one getter and setter for `raw`. V8
 * allocates accessors in the old generation, so closures would keep each request alive until the next full collection.
 *
 * @module
 */

import { RELEASE } from '../../../shared/process-wide.ts'

/** The part of Hono's request that this package uses. */
export interface LentRequest {
  raw: Request
  readonly url: string
  json: () => Promise<unknown>
  text: () => Promise<string>
  arrayBuffer: () => Promise<ArrayBuffer>
  header: (...name: never[]) => unknown
  readonly bodyCache?: object
}

/** The state of one request. */
class Lent {
  readonly bytes: Uint8Array
  /** The request as it came. */
  readonly original: Request
  /** Hono's methods. */
  readonly own: LentRequest
  made: Request | undefined
  /** Later middleware has assigned `raw`. */
  replaced = false
  readonly #make: () => Request

  constructor(original: Request, own: LentRequest, bytes: Uint8Array, make: () => Request) {
    this.original = original
    this.own = own
    this.bytes = bytes
    this.#make = make
  }

  get raw(): Request {
    this.made ??= this.#make()
    return this.made
  }
}

const LENT = Symbol.for(`${RELEASE} lent`)
type Req = LentRequest & { [LENT]: Lent }

/** Makes the body readable again for the handlers. `make` returns a `Request` with that body. */
export function lendRequest(req: LentRequest, bytes: Uint8Array, make: () => Request): void {
  const before = (req as Partial<Req>)[LENT]
  const own = before?.own ?? (Object.getPrototypeOf(req) as LentRequest)
  const lent = new Lent(req.raw, own, bytes, make)
  if (before === undefined) {
    Object.setPrototypeOf(req, inFrontOf(own))
    Object.defineProperty(req, 'raw', RAW)
  }
  ;(req as Req)[LENT] = lent
}

const prototypes = new WeakMap<object, object>()

function inFrontOf(own: object): object {
  let made = prototypes.get(own)
  if (made === undefined) {
    made = Object.create(own, Object.getOwnPropertyDescriptors(METHODS)) as object
    prototypes.set(own, made)
  }
  return made
}

const RAW: PropertyDescriptor = {
  configurable: true,
  enumerable: true,
  get(this: Req): Request {
    return this[LENT].raw
  },
  set(this: Req, request: Request) {
    this[LENT].made = request
    this[LENT].replaced = true
  },
}

const decoder = new TextDecoder()

const METHODS = {
  async json(this: Req): Promise<unknown> {
    const { bytes, own } = this[LENT]
    return isUntouched(this) ? JSON.parse(decoder.decode(bytes)) : await Reflect.apply(own.json, this, [])
  },
  async text(this: Req): Promise<string> {
    const { bytes, own } = this[LENT]
    return isUntouched(this) ? decoder.decode(bytes) : await Reflect.apply(own.text, this, [])
  },
  async arrayBuffer(this: Req): Promise<ArrayBuffer> {
    const { bytes, own } = this[LENT]
    return isUntouched(this) ? new Uint8Array(bytes).buffer : await Reflect.apply(own.arrayBuffer, this, [])
  },
  header(this: Req, ...name: never[]): unknown {
    const { made, original, own } = this[LENT]
    return Reflect.apply(own.header, made === undefined ? { raw: original } : this, name)
  },
  get url(): string {
    return shown(this).url
  },
  get method(): string {
    return shown(this).method
  },
}

/** False if later middleware has set its own body or request. Hono's own methods answer then. */
function isUntouched(req: Req): boolean {
  if (req[LENT].replaced) return false
  for (const _name in req.bodyCache) return false
  return true
}

function shown(req: object): Request {
  const { made, original } = (req as Req)[LENT]
  return made ?? original
}
