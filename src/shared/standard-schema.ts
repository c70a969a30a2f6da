/**
 * Standard Schema: the part of https://standardschema.dev, version 1, that the option `schema` needs.
 *
 * @module
 */

import { inOwnWords } from './error-name.ts'

/** A schema of Zod, Valibot, ArkType or another library that implements Standard Schema. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1
    readonly validate: (value: unknown) => Validated | Promise<Validated>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

export type Validated =
  | { readonly value: unknown; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

export type InputOf<Schema, Otherwise> = Schema extends StandardSchema<infer Input, unknown> ? Input : Otherwise

const BRAND = Symbol.for('effectively-once.InvalidPayload')
const PLACES_MAX = 3
const DEPTH_MAX = 6
/** The keys of a record are data, and no schema reveals which keys it declares. So only a plain word is shown. */
const FIELD_NAME = /^[a-z_]{1,40}\d?$/i

/** The `schema` of a kind has refused a payload. The message names fields, and no values. */
export class InvalidPayload extends TypeError {
  override readonly name = 'InvalidPayload'
  /** From `startMany`: the position of the job, from 0. */
  declare readonly index?: number
  readonly #issues: readonly SchemaIssue[]

  constructor(kind: string, issues: readonly SchemaIssue[]) {
    super(`The payload of job "${kind}" ${misfit(issues)}`)
    this.#issues = issues
    Object.defineProperty(inOwnWords(this), BRAND, { value: true })
  }

  /** As the schema has reported them. They may quote the payload, so they are no field that a logger prints. */
  get issues(): readonly SchemaIssue[] {
    return this.#issues
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value
  }
}

/** For example `does not fit the schema at lines.*.cents`. The libraries' own messages quote values. */
export function misfit(issues: readonly SchemaIssue[]): string {
  const places = [...new Set(Array.from(issues, placeOf))].filter((place) => place !== '')
  const more = places.length > PLACES_MAX ? ` and ${places.length - PLACES_MAX} more` : ''
  return `does not fit the schema${places.length === 0 ? '' : ` at ${places.slice(0, PLACES_MAX).join(', ')}${more}`}`
}

function placeOf({ path = [] }: SchemaIssue): string {
  const keys = Array.from(path, (part) => (typeof part === 'object' ? part?.key : part)).slice(0, DEPTH_MAX)
  return keys.map((key) => (typeof key === 'string' && FIELD_NAME.test(key) ? key : '*')).join('.')
}

export function schemaOption(name: string, schema: Partial<StandardSchema> | null): unknown {
  if (typeof schema?.['~standard']?.validate === 'function') return schema
  throw new TypeError(`${name} takes a Standard Schema, such as one of Zod, Valibot or ArkType`)
}
