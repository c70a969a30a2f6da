/**
 * Schema issues: the words for a value that a schema has refused. The libraries' own messages quote values, and the path of an issue
 * may hold data too: the key of a record, or an unknown key. So only the names that the schema declares are shown.
 *
 * @module
 */

import type { SchemaIssue, StandardSchema } from './standard-schema.ts'

const PLACES_MAX = 3
const DEPTH_MAX = 6
/** Parts of a schema that one search reads. */
const PARTS_MAX = 10_000

/** For example `does not fit the schema at lines.*.cents`. */
export function describeIssues(schema: StandardSchema, issues: readonly SchemaIssue[]): string {
  const declared = declaredNames(schema)
  const places = [...new Set(Array.from(issues, (issue) => placeOf(issue, declared)))].filter((place) => place !== '')
  const more = places.length > PLACES_MAX ? ` and ${places.length - PLACES_MAX} more` : ''
  return `does not fit the schema${places.length === 0 ? '' : ` at ${places.slice(0, PLACES_MAX).join(', ')}${more}`}`
}

function placeOf({ path = [] }: SchemaIssue, declared: ReadonlySet<unknown>): string {
  const keys = Array.from(path, (part) => (typeof part === 'object' ? part?.key : part)).slice(0, DEPTH_MAX)
  return keys.map((key) => (declared.has(key) ? String(key) : '*')).join('.')
}

/**
 * Standard Schema has no list of fields, so this searches the schema's objects. Zod and Valibot keep a field as a member that
 * is a schema, and ArkType as `{ key, value }` in `json`. A name that is missed only costs a `*` in the message.
 */
function declaredNames(schema: StandardSchema & { readonly json?: unknown }): Set<unknown> {
  const names = new Set<unknown>()
  const parts = new Set<object>([typeof schema.json === 'object' && schema.json !== null ? schema.json : schema])
  for (const part of parts) {
    // Descriptors, because a getter may throw or build schemas without end.
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(part))) {
      if (name === 'key' && typeof value === 'string') names.add(value)
      if (Object(value) !== value) continue
      const isSchema = '~standard' in value
      if (isSchema && !Array.isArray(part)) names.add(name)
      if ((isSchema || typeof value === 'object') && parts.size < PARTS_MAX) parts.add(value)
    }
  }
  return names
}
