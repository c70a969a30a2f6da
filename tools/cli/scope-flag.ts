/**
 * The flag `--scope` of commands.
 *
 * @module
 */

import type { ScopeInput } from '../../src/domain/operation/identity.ts'
import { UsageError } from './io.ts'

export const SCOPE_EXAMPLE = `'["acme","POST /orders"]'`

export const SCOPE_FILTER: readonly [string, string, typeof scopeOf] = [
  '--scope <scope>',
  `only this tenant, or scopes that begin like ${SCOPE_EXAMPLE}`,
  scopeOf,
]

export function scopeOf(text: string): ScopeInput {
  try {
    return text.startsWith('[') ? (JSON.parse(text) as ScopeInput) : text
  } catch {
    throw new UsageError(`--scope takes one name, or a JSON list in quotes such as ${SCOPE_EXAMPLE}`)
  }
}
