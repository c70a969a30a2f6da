/**
 * Causes: the errors that a database library has wrapped in one of its own.
 *
 * @module
 */

import { memberOf } from '../../../../shared/unknown-values.ts'
import { sqlState } from '../connection/classify.ts'

/** Causes can form a circle. */
const CAUSES_MAX = 8
/** Prisma 6 keeps only the columns of a unique constraint. Its name is then known only if the server's messages are English. */
const UNIQUE_VIOLATION = /^duplicate key value violates unique constraint "(.+)"$/

/** `error` and the errors inside it, the outermost first. */
export function* causesOf(error: unknown): Generator<object> {
  let current = error
  for (let depth = 0; depth < CAUSES_MAX && typeof current === 'object' && current !== null; depth++) {
    yield fromPrisma(current) ?? current
    // TypeORM, Knex and MikroORM copy the members of the driver's error; `original` is Sequelize's.
    current =
      memberOf(current, 'cause') ?? memberOf(current, 'original') ?? memberOf(current, 'meta', 'driverAdapterError')
  }
}

/** The server's error inside `error`, in the form of node-postgres; undefined if there is none. */
export function serverErrorIn(error: unknown): object | undefined {
  return [...causesOf(error)].find((cause) => sqlState(cause) !== undefined)
}

/** Prisma's adapter drops the driver's error and keeps a description of it. */
function fromPrisma(described: object): Error | undefined {
  const code = memberOf(described, 'originalCode')
  if (typeof code !== 'string') return undefined
  const message = String(memberOf(described, 'originalMessage'))
  return Object.assign(new Error(message), {
    code,
    severity: memberOf(described, 'severity') ?? 'ERROR',
    constraint: memberOf(described, 'constraint', 'index') ?? UNIQUE_VIOLATION.exec(message)?.[1],
  })
}
