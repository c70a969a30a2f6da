/**
 * JSON walk: visits a value in order to refuse the parts that JSON would drop or change, and names the path of the first.
 *
 * A subclass is a policy. There are three: fingerprints (../fingerprint/canonical-value.ts), messages
 * (../domain/outbox/json-payload.ts) and results (../domain/operation/outcome.ts). Only the first writes text. The others
 * pass empty text along and then call JSON.stringify, which is faster.
 *
 * @module
 */

/** Deepest nesting of arrays and objects, the outermost counted as 1. This also ends a cycle. */
export const JSON_DEPTH_MAX = 128

const PATH_PARTS_SHOWN_MAX = 16
const NAME_CHARS_SHOWN_MAX = 64

/** The name of a member, or the index of an item. */
export type JsonKey = string | number

/** Collects its path while the stack unwinds, so a valid value pays nothing for paths. */
class JsonFault extends Error {
  readonly path: JsonKey[] = []
}

export abstract class JsonWalk {
  /** The error for the caller. It must not show the value. */
  protected abstract error(path: readonly JsonKey[], why: string): Error
  /** The text of null or a primitive; undefined if JSON leaves it out. */
  protected abstract leaf(value: unknown): string | undefined
  /** The value that stands for an array or object, such as the result of its `toJSON`. */
  protected abstract convert(value: object, key: JsonKey): unknown
  /** Checks an array or object before its content. Must refuse it if `isTooDeep`. */
  protected abstract enter(value: object, isTooDeep: boolean): void

  /** The names of the members in the order in which to visit them; undefined for the object's own order. */
  protected order(_object: object): readonly string[] | undefined {
    return undefined
  }

  protected addItem(text: string, _item: string | undefined): string {
    return text
  }

  protected addMember(text: string, _name: string, _member: string): string {
    return text
  }

  /** Completes the text of an array or object. */
  protected leave(_value: object, text: string): string {
    return text
  }

  /** @returns undefined if JSON leaves the whole value out. */
  walk(value: unknown): string | undefined {
    try {
      return this.#visit(value, '', 0)
    } catch (error) {
      throw error instanceof JsonFault ? this.error(error.path, error.message) : error
    }
  }

  #visit(given: unknown, key: JsonKey, depth: number): string | undefined {
    const value = typeof given === 'object' && given !== null ? this.convert(given, key) : given
    if (typeof value !== 'object' || value === null) return this.leaf(value)
    this.enter(value, depth >= JSON_DEPTH_MAX)
    return this.leave(value, Array.isArray(value) ? this.#items(value, depth + 1) : this.#members(value, depth + 1))
  }

  #items(array: readonly unknown[], depth: number): string {
    let text = ''
    for (let index = 0; index < array.length; index++) {
      try {
        text = this.addItem(text, this.#visit(array[index], index, depth))
      } catch (error) {
        throw inside(index, error)
      }
    }
    return text
  }

  #members(object: object, depth: number): string {
    let text = ''
    const members = object as Readonly<Record<string, unknown>>
    const names = this.order(object)
    if (names === undefined) {
      // In exactly this form V8 reads the members by position, which is faster than by the names of Object.keys.
      for (const name in members) {
        if (!Object.prototype.hasOwnProperty.call(members, name)) continue
        text = this.#member(text, name, members[name], depth)
      }
    } else {
      for (const name of names) text = this.#member(text, name, members[name], depth)
    }
    return text
  }

  #member(text: string, name: string, value: unknown, depth: number): string {
    try {
      const member = this.#visit(value, name, depth)
      return member === undefined ? text : this.addMember(text, name, member)
    } catch (error) {
      throw inside(name, error)
    }
  }
}

function inside(key: JsonKey, error: unknown): unknown {
  if (error instanceof JsonFault) error.path.unshift(key)
  return error
}

/** For policies: refuses the part that is being visited. */
export function refusePart(why: string): never {
  throw new JsonFault(why)
}

/** Refuses the primitives for which JSON has no text, except undefined. */
export function refuseUnwritable(value: unknown): void {
  if (typeof value === 'number' && !Number.isFinite(value)) refusePart('is not a finite number')
  if (typeof value === 'bigint') refusePart('is a BigInt; pass it as text')
  if (typeof value === 'function' || typeof value === 'symbol') refusePart(`is a ${typeof value}`)
}

/** For example `$.items[2].price`. Long paths and names are cut. */
export function jsonPath(path: readonly JsonKey[]): string {
  return `$${path.slice(0, PATH_PARTS_SHOWN_MAX).map(pathPart).join('')}${path.length > PATH_PARTS_SHOWN_MAX ? '...' : ''}`
}

function pathPart(part: JsonKey): string {
  if (typeof part === 'number') return `[${part}]`
  if (/^[A-Za-z_$][\w$]{0,63}$/.test(part)) return `.${part}`
  return `[${JSON.stringify(part.slice(0, NAME_CHARS_SHOWN_MAX))}]`
}
