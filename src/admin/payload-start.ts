/**
 * Lists read only the start of a payload, which may end anywhere after its first member.
 *
 * @module
 */

import { keyInPayload } from '../domain/job/naming/key-in-payload.ts'

const FIRST_MEMBER = /^\{"\w+":"(?:[^"\\]|\\.)*"/

export function keyInPayloadStart(start: string): string | null {
  return keyInPayload(FIRST_MEMBER.exec(start)?.[0].concat('}') ?? null)
}
