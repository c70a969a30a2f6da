/**
 * ORM transaction types: the transaction objects of database libraries, each by members that distinguish it from the others.
 *
 * @module
 */

/** An open transaction of Prisma, TypeORM, Sequelize, Knex, Kysely, Drizzle, MikroORM or postgres.js, for the PostgreSQL store; or a session of MongoDB. */
export type LibraryTransaction =
  // Prisma 6 and 7, Prisma 8
  | { readonly $queryRawUnsafe: unknown }
  | { readonly invalidated: boolean; readonly orm: unknown }
  // TypeORM: an entity manager, a query runner
  | { readonly withRepository: unknown }
  | { readonly isTransactionActive: boolean }
  // Sequelize
  | { readonly afterCommit: unknown }
  // Knex
  | { readonly isCompleted: unknown }
  // Kysely
  | { readonly isTransaction: boolean; readonly executeQuery: unknown }
  // Drizzle
  | { readonly setTransaction: unknown }
  // postgres.js
  | { readonly savepoint: unknown; readonly unsafe: unknown }
  // MikroORM
  | { readonly getTransactionContext: unknown }
  // MongoDB's driver, Mongoose
  | { readonly inTransaction: unknown; readonly endSession: unknown }
