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
  { readonly value: unknown; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] }

export interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

export type InputOf<Schema, Otherwise> = Schema extends StandardSchema<infer Input, unknown> ? Input : Otherwise

const BRAND = Symbol.for('effectively-once.InvalidPayload')

/**
 * The `schema` of a kind has refused a payload. The message names fields, and no values.
 *
 * @remarks
 * It names up to three fields, such as `lines.*.cents`. A `*` stands for an index, or a name that is not in the schema. In a route, catch
 * this error to respond with 400.
 */
export class InvalidPayload extends TypeError {
  override readonly name = 'InvalidPayload'
  /** From `startMany`: the position of the job, from 0. */
  declare readonly index?: number
  readonly #issues: readonly SchemaIssue[]

  constructor(kind: string, issues: readonly SchemaIssue[], misfit: string) {
    super(`The payload of job "${kind}" ${misfit}`)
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

export function schemaOption(name: string, schema: Partial<StandardSchema> | null): unknown {
  if (typeof schema?.['~standard']?.validate === 'function') return schema
  throw new TypeError(`${name} takes a Standard Schema, such as one of Zod, Valibot or ArkType`)
}
