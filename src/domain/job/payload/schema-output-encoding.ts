/**
 * Schema output encoding: the output that a kind's schema gave at `start`, stored beside the input. Without it, a default such as the
 * current time would change between attempts, and so would the requests of steps.
 *
 * An output need not be JSON, so every list in the stored form begins with a tag.
 *
 * @module
 */

import { isDeepEqual } from '../../../shared/deep-equal.ts'
import { isPlain } from '../../../shared/unknown-values.ts'

export interface FirstOutput {
  readonly value: unknown
  /** False if it had an instance of a class other than Date, which only the schema can make again. */
  readonly isWhole: boolean
}

type Members = Readonly<Record<string, unknown>>

export function encodeOutput(input: unknown, output: unknown): unknown {
  return isDeepEqual(input, output) ? ['input'] : tagged(output, [])
}

function tagged(value: unknown, parents: readonly unknown[]): unknown {
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)) return value
  if (value === undefined) return ['undefined']
  if (typeof value === 'bigint') return ['bigint', String(value)]
  if (value instanceof Date) return ['date', String(value.getTime())]
  if (parents.includes(value)) return ['other']
  const inner = (member: unknown) => tagged(member, [...parents, value])
  if (Array.isArray(value)) return ['list', ...Array.from(value, inner)]
  return isPlain(value) ? mapMembers(value, inner) : ['other']
}

export function decodeOutput(input: unknown, stored: unknown): FirstOutput {
  let isWhole = true
  const read = (part: unknown): unknown => {
    if (!Array.isArray(part)) return isPlain(part) ? mapMembers(part, read) : part
    const [tag, ...rest] = part as unknown[]
    if (tag === 'input') return input
    if (tag === 'list') return rest.map(read)
    if (tag === 'date') return new Date(Number(rest[0]))
    if (tag === 'bigint') return BigInt(rest[0] as string)
    isWhole &&= tag === 'undefined'
    return undefined
  }
  const value = read(stored)
  return { value, isWhole }
}

/** The present output, with the first values where the input has none. Its shape stays, because the handler is typed by it. */
export function withFirstDefaults(input: unknown, first: unknown, present: unknown): unknown {
  const inner = (member: unknown, key: string | number) =>
    withFirstDefaults((input as Members | null | undefined)?.[key], (first as Members)[key], member)
  if (Array.isArray(first) && Array.isArray(present)) return present.map(inner)
  if (isPlain(first) && isPlain(present)) return mapMembers(present, inner)
  if (input !== undefined && input !== null) return present
  const isSameType =
    typeof first === 'object' ? first instanceof Date && present instanceof Date : typeof first === typeof present
  return isSameType ? first : present
}

function mapMembers(value: Members, map: (member: unknown, key: string) => unknown): Members {
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, map(member, key)]))
}
