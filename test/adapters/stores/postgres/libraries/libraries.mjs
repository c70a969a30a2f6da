/** Each library behind the interface of ./library.ts. JavaScript, because their types do not compile without `skipLibCheck`. */
import { PrismaPg } from '@prisma/adapter-pg'
import { drizzle } from 'drizzle-orm/node-postgres'
import { pgTable, text } from 'drizzle-orm/pg-core'
import Knex from 'knex'
import {
  CamelCasePlugin,
  Kysely,
  ParseJSONResultsPlugin,
  PostgresDialect,
  PostgresDriver,
  SingleConnectionProvider,
  sql,
  Transaction,
} from 'kysely'
import { DataTypes, Sequelize } from 'sequelize'
import { DataSource, EntitySchema } from 'typeorm'
import { joinPool } from '../../../../../src/adapters/stores/postgres/index.ts'
import { isPrisma6, prismaClientOf } from './applications/prisma-client.mjs'
import { openMikroOrm } from './mikro-orm.mjs'

export const PrismaClient = prismaClientOf({ written: ['name String @id'] })

export const NativePrismaClient = isPrisma6 ? prismaClientOf({ written: ['name String @id'] }, 'library') : undefined

export const prismaOptions = (pool) => ({
  adapter: new PrismaPg(pool),
  transactionOptions: { maxWait: 60_000, timeout: 60_000 },
})

/** Runs transactions on one connection as Kysely 0.28.0 does, which does not record their end. */
export async function earlyKysely(pool, ...works) {
  const executor = new Kysely({ dialect: new PostgresDialect({ pool }) }).getExecutor()
  const driver = new PostgresDriver({ pool })
  await executor.provideConnection(async (connection) => {
    for (const work of works) {
      const own = executor.withConnectionProvider(new SingleConnectionProvider(connection))
      await driver.beginTransaction(connection, {})
      await work(new Transaction({ config: {}, dialect: {}, driver, executor: own })).finally(() =>
        driver.commitTransaction(connection),
      )
    }
  })
}

export const open = {
  Drizzle(pool) {
    const db = drizzle(pool)
    const written = pgTable('written', { name: text() })
    return {
      db,
      insert: (name, on = db) => on.insert(written).values({ name }),
      rows: async (query, on = db) => (await on.execute(query)).rows,
      transaction: (work, on = db) => on.transaction(work),
      serializable: (work) => db.transaction(work, { isolationLevel: 'serializable' }),
    }
  },
  Kysely(pool) {
    const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()]
    const db = new Kysely({ dialect: new PostgresDialect({ pool }), plugins })
    return {
      db,
      insert: (name, on = db) => on.insertInto('written').values({ name }).execute(),
      rows: async (query, on = db) => (await sql.raw(query).execute(on)).rows,
      // Its callbacks do not nest, so a nested call begins a second transaction.
      transaction: (work) => db.transaction().execute(work),
      serializable: (work) => db.transaction().setIsolationLevel('serializable').execute(work),
      async begin() {
        const on = await db.startTransaction().execute()
        return { on, rollback: () => on.rollback().execute() }
      },
    }
  },
  Knex(pool, connection, options) {
    const db = joinPool(Knex({ client: 'pg', connection, ...options }), pool)
    return {
      db,
      insert: (name, on = db) => on('written').insert({ name }),
      rows: async (query, on = db) => (await on.raw(query)).rows,
      transaction: (work, on = db) => on.transaction(work),
      serializable: (work) => db.transaction(work, { isolationLevel: 'serializable' }),
      begin: () => db.transaction().then((on) => ({ on, rollback: () => on.rollback() })),
      close: () => db.destroy(),
    }
  },
  async TypeORM(pool, url, options) {
    const Written = new EntitySchema({ name: 'written', columns: { name: { type: 'text', primary: true } } })
    const db = joinPool(
      await new DataSource({ type: 'postgres', url, entities: [Written], ...options }).initialize(),
      pool,
    )
    return {
      db,
      insert: (name, on = db.manager) => on.insert(Written, { name }),
      rows: (query, on = db) => on.query(query),
      transaction: (work, on = db) => on.transaction(work),
      serializable: (work) => db.transaction('SERIALIZABLE', work),
      async begin() {
        const runner = db.createQueryRunner()
        await runner.startTransaction()
        const rollback = async () => {
          await runner.rollbackTransaction()
          await runner.release()
        }
        return { on: runner.manager, rollback }
      },
      close: () => db.destroy(),
    }
  },
  Sequelize(pool, url, options) {
    const db = joinPool(new Sequelize(url, { logging: false, ...options }), pool)
    const columns = { name: { type: DataTypes.TEXT, primaryKey: true } }
    const Written = db.define('written', columns, { timestamps: false, freezeTableName: true })
    return {
      db,
      insert: (name, transaction) => Written.create({ name }, { transaction }),
      rows: (query, transaction) => db.query(query, { transaction, type: 'SELECT' }),
      transaction: (work, transaction) => db.transaction({ transaction }, work),
      serializable: (work) => db.transaction({ isolationLevel: 'SERIALIZABLE' }, work),
      begin: () => db.transaction().then((on) => ({ on, rollback: () => on.rollback() })),
      close: () => db.close(),
    }
  },
  MikroORM: openMikroOrm,
  Prisma(pool) {
    const db = joinPool(new PrismaClient(prismaOptions(pool)), pool)
    return {
      db,
      insert: (name, on = db) => on.written.create({ data: { name } }),
      rows: (query, on = db) => on.$queryRawUnsafe(query),
      // A transaction of Prisma 6 has no `$transaction`. In a work, a second one of the client is nested too.
      transaction: (work, on = db) => (isPrisma6 ? db : on).$transaction(work),
      serializable: (work) => db.$transaction(work, { isolationLevel: 'Serializable' }),
      close: () => db.$disconnect(),
    }
  },
}
