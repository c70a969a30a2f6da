/** Compiled, never run: the types of the libraries fit without a cast. A project of its own, because they need `skipLibCheck`. */
import type { MikroORM } from '@mikro-orm/postgresql'
import { PrismaPg } from '@prisma/adapter-pg'
import type { getPrismaClient, ITXClientDenyList } from '@prisma/client/runtime/client'
import type { PostgresTransactionContext } from '@prisma/orm-postgres/runtime'
import { drizzle } from 'drizzle-orm/node-postgres'
import { createOnce } from 'effectively-once'
import { guardedPool, joinPool, postgres } from 'effectively-once/postgres'
import type { Knex } from 'knex'
import type { Kysely } from 'kysely'
import type pg from 'pg'
import type { Sequelize } from 'sequelize'
import type { DataSource } from 'typeorm'

declare const plain: pg.Pool
declare const knex: Knex
declare const kysely: Kysely<object>
declare const sequelize: Sequelize
declare const dataSource: DataSource
declare const orm: MikroORM
declare const prismaTx: Omit<InstanceType<ReturnType<typeof getPrismaClient>>, ITXClientDenyList>
declare const prisma8Tx: PostgresTransactionContext<never>

const pool = guardedPool(plain)
const once = createOnce({ store: postgres(pool) })
const kind = once.define('mail', { handler: async () => null })
const job = { scope: 'shop', key: 'k', payload: null }

await new PrismaPg(pool).connect()
once.in(prismaTx)
await kind.startIn(prismaTx, job)
once.in(prisma8Tx)
await kind.startIn(prisma8Tx, job)
once.in(dataSource.createQueryRunner())
await drizzle(pool).transaction(async (tx) => [once.in(tx), await kind.startIn(tx, job)])
await kysely.transaction().execute(async (tx) => [once.in(tx), await kind.startIn(tx, job)])
await joinPool(knex, pool).transaction(async (tx) => [once.in(tx), await kind.startIn(tx, job)])
await joinPool(sequelize, pool).transaction(async (tx) => [once.in(tx), await kind.startIn(tx, job)])
await joinPool(dataSource, pool).transaction(async (tx) => [once.in(tx), await kind.startIn(tx, job)])
await joinPool(orm, pool).em.transactional(async (tx) => [once.in(tx), await kind.startIn(tx, job)])

// @ts-expect-error: not a transaction
once.in(pool)
// @ts-expect-error: not a transaction
once.in(drizzle(pool))
// @ts-expect-error: not a transaction
once.in(knex)
// @ts-expect-error: not a transaction
once.in(sequelize)
// @ts-expect-error: not a transaction
once.in(dataSource)
