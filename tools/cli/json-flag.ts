/**
 * The value of a flag that takes JSON.
 *
 * @module
 */

import { losesDigits } from '../../src/shared/exact-json.ts'
import { UsageError } from './io.ts'

export function jsonFlag(flag: string, text: string | undefined): unknown {
  if (text === undefined) return undefined
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    throw new UsageError(`${flag} takes JSON, for example '{"cart":"cart-1"}'`)
  }
  if (losesDigits(text)) throw new UsageError(`${flag} has a number that would lose digits; put it in quotes`)
  return parsed
}
