/**
 * Transaction of a library: turns the object that the application has into a client for `once.in` and `startIn`.
 *
 * If a library shows its node-postgres client, statements go straight to that client, past the library's logger and its own
 * placeholders. The library is asked before each statement whether the transaction is still open, because afterwards the
 * client may serve another request. Prisma and Kysely hide their client (./raw-queries.ts).
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { hasMethod, memberOf } from '../../../../shared/unknown-values.ts'
import { sqlState } from '../connection/classify.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { notOpen } from './no-transaction-error.ts'
import { isPrisma } from './prisma.ts'
import {
  type KyselyTransaction,
  type Prisma8Transaction,
  type PrismaTransaction,
  throughKysely,
  throughPrisma,
  throughPrisma8,
} from './raw-queries.ts'

type Queries = Pick<PgClient, 'query'>

interface Held {
  readonly library: Parameters<typeof notOpen>[0]
  isOpen(): boolean
  client(): unknown
}

/**
 * Undefined if `tx` is not an object of a known library.
 *
 * @param schema - Of our tables, not quoted.
 */
export function libraryClient(tx: unknown, schema: string): Queries | undefined {
  if (hasMethod(tx, 'escapeIdentifier')) return undefined
  if (isPrisma(tx)) return throughPrisma(tx as PrismaTransaction, schema)
  if (hasMethod(tx, 'toSql') && memberOf(tx, 'orm') !== undefined) return throughPrisma8(tx as Prisma8Transaction)
  if (hasMethod(tx, 'withoutPlugins')) return throughKysely(tx as KyselyTransaction)
  const ofMikroOrm = called(tx, 'getTransactionContext')
  if (hasMethod(ofMikroOrm, 'withoutPlugins')) return throughKysely(ofMikroOrm as KyselyTransaction, 'MikroORM')
  const held = heldBy(tx)
  return held === undefined ? undefined : onClient(held)
}

/** A library's main object is recognised too, so that the error can name the object to pass. */
function heldBy(tx: unknown): Held | undefined {
  if (hasMethod(tx, 'getTransactionContext')) return ofKnex('MikroORM', called(tx, 'getTransactionContext'))
  if (hasMethod(tx, 'client', 'acquireConnection')) return ofKnex('Knex', tx)
  if (hasMethod(tx, 'getTreeRepository')) return ofTypeOrm(memberOf(tx, 'queryRunner'))
  if (hasMethod(tx, 'manager', 'getTreeRepository')) return ofTypeOrm(tx)
  if (hasMethod(tx, 'sequelize', 'getDialect') || hasMethod(tx, 'getDialect')) return ofSequelize(tx)
  return hasMethod(tx, 'session', 'prepareQuery') ? ofDrizzle(tx) : undefined
}

function onClient(held: Held): Queries {
  // With Drizzle on a pg without `getTransactionStatus`, only the server knows that the transaction has ended.
  const explain = (error: unknown): never => {
    throw sqlState(error) === '25P01' ? notOpen(held.library, error) : error
  }
  return {
    async query(statement) {
      const client = held.isOpen() ? await held.client() : undefined
      if (!held.isOpen()) throw notOpen(held.library)
      if (hasMethod(client, 'escapeIdentifier')) return await (client as PgClient).query(statement).catch(explain)
      throw new OnceError('NOT_A_TRANSACTION', `This transaction of ${held.library} does not use the driver pg`, {
        hint: 'Connect the library through node-postgres. For postgres.js, use the store of effectively-once/postgres-js.',
      })
    },
  }
}

function ofKnex(library: Held['library'], trx: unknown): Held {
  return {
    library,
    isOpen: () => called(trx, 'isCompleted') === false,
    client: () => called(memberOf(trx, 'client'), 'acquireConnection'),
  }
}

function ofTypeOrm(runner: unknown): Held {
  return {
    library: 'TypeORM',
    isOpen: () => memberOf(runner, 'isTransactionActive') === true && memberOf(runner, 'isReleased') !== true,
    client: () => called(runner, 'connect'),
  }
}

function ofSequelize(transaction: unknown): Held {
  const connection = memberOf(transaction, 'connection')
  // A nested transaction is not marked as finished with its parent, but the connection loses their common id.
  const holdsConnection = () => connection !== undefined && memberOf(connection, 'uuid') === memberOf(transaction, 'id')
  return {
    library: 'Sequelize',
    isOpen: () => memberOf(transaction, 'finished') === undefined && holdsConnection(),
    client: () => connection,
  }
}

/** For each transaction of Drizzle, the `release` that its client had at first. A pool makes a new one at every checkout. */
const checkouts = new WeakMap<object, unknown>()

/** Drizzle does not record the end of a transaction, so its client is asked. */
function ofDrizzle(tx: unknown): Held {
  const client = memberOf(tx, 'session', 'client')
  const key = tx as object
  if (!checkouts.has(key)) checkouts.set(key, memberOf(client, 'release'))
  return {
    library: 'Drizzle',
    isOpen: () =>
      hasMethod(tx, 'rollback') &&
      checkouts.get(key) === memberOf(client, 'release') &&
      called(client, 'getTransactionStatus') !== 'I',
    client: () => client,
  }
}

/** The result of a method without arguments; undefined if there is no such method. */
function called(value: unknown, name: string): unknown {
  const method = memberOf(value, name)
  return typeof method === 'function' ? Reflect.apply(method, value, []) : undefined
}
