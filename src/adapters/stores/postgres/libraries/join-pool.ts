/**
 * Join pool: makes a database library work in the transactions of a guarded pool.
 *
 * A library with a pool of its own keeps that pool, with its replicas and hooks, and only borrows a client while a work runs. So
 * code outside guarded routes behaves as it did. Libraries are recognised by their members; none is imported.
 *
 * @module
 */

import type { PgPool } from '../connection/driver-types.ts'
import { poolInside } from '../guarded/guarded-pool.ts'
import { isKnex, joinKnex } from './knex.ts'
import { isMikroOrm, joinMikroOrm } from './mikro-orm.ts'
import { isMikroOrm7, joinMikroOrm7 } from './mikro-orm-7.ts'
import { isPrisma, joinPrisma } from './prisma.ts'
import { isSequelize, joinSequelize } from './sequelize.ts'
import { isDataSource, joinTypeOrm } from './typeorm.ts'

/**
 * Makes Prisma 6 or 7, TypeORM, Sequelize, Knex or MikroORM work in the transaction of the guarded request, message or step. Call it
 * once, where you create the library's object. Drizzle, Kysely and Prisma 8 do not need it: they take the guarded pool itself.
 *
 * @remarks
 * To check the library, it makes Knex, MikroORM, Sequelize or TypeORM ask for a connection, and fails that call. A tracer may see
 * the failed call. If the library gets its connection elsewhere, guarded work on that pool fails with NOT_A_TRANSACTION.
 *
 * It relies on undocumented parts of the libraries. It refuses Sequelize before 6 and Knex before 0.20.11, which are built on
 * Bluebird.
 *
 * Prisma batches the calls of concurrent requests, and this function keeps them apart. It also covers subclasses and clients from
 * `$extends`. Prisma does not end a pool that you pass, so end it yourself, or set its `allowExitOnIdle`. Prisma 6 needs
 * `engineType = "client"` in its generator block: a client with the native engine is refused.
 *
 * With TypeORM, call it before or after `initialize()`. In a guarded request, TypeORM, Sequelize, Knex and MikroORM use the
 * request's connection, also for reads that would go to a replica:
 *
 * - Repeat their connection hooks (`afterConnect`, `afterCreate`) and driver options (`statement_timeout`, `ssl`) on the `pg.Pool`.
 * - Sequelize's `afterPoolAcquire` runs as usual. If you set the tenant in a wrapper of `acquireConnection` or
 *   `obtainMasterConnection`, install that wrapper after this call, or guarded requests skip it.
 * - The library's type parsers apply to its own queries. Sequelize's `timezone` and Knex's `searchPath` also apply to the other
 *   queries of the request, from the library's first query on.
 *
 * @param library - A `PrismaClient` on `new PrismaPg(pool)`, a `DataSource`, or an instance of Sequelize, Knex or MikroORM.
 * @param pool - The result of `guardedPool()` that you also pass to `postgres()`.
 * @returns `library` itself.
 * @throws {TypeError} The library is not one of these, is too old or names another database, or the pool is not guarded.
 */
export function joinPool<Library extends object>(library: Library, pool: PgPool): Library {
  const plain = poolInside(pool)
  if (plain === undefined) throw new TypeError('joinPool(library, pool) takes the pool that guardedPool() returned')
  if (isPrisma(library)) joinPrisma(library, pool, plain)
  else if (isSequelize(library)) joinSequelize(library, plain)
  else if (isDataSource(library)) joinTypeOrm(library, plain)
  else if (isKnex(library)) joinKnex(library, plain)
  else if (isMikroOrm(library)) joinMikroOrm(library, plain)
  else if (isMikroOrm7(library)) joinMikroOrm7(library, plain)
  else {
    throw new TypeError(
      'joinPool() takes a PrismaClient, a DataSource of TypeORM, or an instance of Sequelize 6, Knex or MikroORM 6 or 7, ' +
        'each for PostgreSQL and not as a promise. Drizzle, Kysely and Prisma 8 take the guarded pool itself',
    )
  }
  return library
}
