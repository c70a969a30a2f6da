/**
 * Findings: the mistakes of one run that need no knowledge of the business.
 *
 * @module
 */

import { isObject } from '../../src/shared/unknown-values.ts'
import type { Place } from './place.ts'
import type { Finding } from './result.ts'
import { withoutIds } from './schedule.ts'

/** The job, message or sender for which something is done, and which of its attempts does it. */
export interface Attempt {
  readonly owner: string
  readonly number: string
}

const FIELDS_MAX = 5

export class Findings {
  /** What the application has written, called and ended, without ids and amounts. */
  readonly #deeds = new Set<string>()
  /** The attempt that did a thing last. */
  readonly #done = new Map<string, string>()
  readonly #requests = new Map<string, string | undefined>()
  readonly #found = new Map<string, Place>()
  /** The `at-least-once` effects that the provider has carried out twice. */
  readonly repeated: Set<string> = new Set()

  get all(): Finding[] {
    return [...this.#found].map(([problem, place]) => ({ problem, place: place() }))
  }

  /** The same for two runs in which the application has done the same. */
  get deeds(): string {
    return [...this.#deeds].sort().join('\n')
  }

  add(problem: string, place: Place): void {
    if (!this.#found.has(problem)) this.#found.set(problem, place)
  }

  did(what: string): void {
    this.#deeds.add(withoutIds(what))
  }

  /** @returns whether another attempt of the same owner has done this before. */
  isRepeat({ owner, number }: Attempt, what: string): boolean {
    const name = `${owner} ${withoutIds(what)}`
    const earlier = this.#done.get(name) ?? number
    this.#done.set(name, number)
    return earlier !== number
  }

  /** @param step - The same in each attempt of one step. */
  requested(step: string, name: string, request: unknown, place: Place): void {
    const [before, now] = [this.#requests.get(step), jsonOf(request)]
    this.#requests.set(step, now)
    const fields =
      before === undefined || now === undefined ? [] : changes(JSON.parse(before), JSON.parse(now), 'request')
    if (fields.length === 0) return
    const names = fields.slice(0, FIELDS_MAX).join(', ')
    this.add(`"${name}" has another ${names} in a later attempt. Take such a value from op.memo or the payload.`, place)
  }

  /** A new release may send another request. */
  deployed(): void {
    this.#requests.clear()
  }
}

/** The step itself refuses a request that is no JSON. */
function jsonOf(request: unknown): string | undefined {
  try {
    return JSON.stringify(request, (_name, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
  } catch {
    return undefined
  }
}

function changes(before: unknown, now: unknown, path: string): string[] {
  if (!isObject(before) || !isObject(now)) return before === now ? [] : [path]
  return Object.keys({ ...before, ...now }).flatMap((name) => changes(before[name], now[name], `${path}.${name}`))
}
