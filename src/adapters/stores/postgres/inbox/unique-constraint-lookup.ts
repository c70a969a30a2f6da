/**
 * Unique constraint lookup: finds the unique constraints of the application that a consumer has named.
 *
 * @module
 */

import { namedIn, sqlState } from '../connection/classify.ts'
import type { PgResult, PgStatement } from '../connection/driver-types.ts'
import { causesOf } from '../transaction/library-causes.ts'
import { type Statements, statements } from './unique-constraint-lookup.sql.ts'

type Ask = (statement: PgStatement, doing: string) => Promise<PgResult>

const DOING = 'looking for the constraints of alreadyDone'

export class NamedConstraints {
  readonly #sql: Statements
  readonly #ask: Ask

  constructor(schema: string, ask: Ask) {
    this.#sql = statements(schema)
    this.#ask = ask
  }

  async missing(names: readonly string[]): Promise<readonly string[]> {
    const { rows } = await this.#ask(this.#sql.missingConstraints({ names }), DOING)
    return rows.map((row) => String(row['name']))
  }

  async violates(error: unknown, names: readonly string[]): Promise<boolean> {
    const violation = [...causesOf(error)].find((cause) => sqlState(cause) === '23505')
    const constraint = namedIn(violation, 'constraint')
    if (constraint === undefined) return false
    const namespace = namedIn(violation, 'schema') ?? null
    if (names.includes(constraint) || (namespace !== null && names.includes(`${namespace}.${constraint}`))) return true
    const { rows } = await this.#ask(this.#sql.isNamedConstraint({ constraint, namespace, names }), DOING)
    return rows[0]?.['named'] === true
  }
}
