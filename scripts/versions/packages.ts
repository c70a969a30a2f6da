/** Packages: the releases that replace those of package.json in a run. They are exact, so a new release changes no verdict. */

export type Packages = Readonly<Record<string, string>>

export const OLDEST: Packages = {
  '@electric-sql/pglite': '0.6.0',
  '@mikro-orm/core': '6.6.0',
  '@mikro-orm/postgresql': '6.6.0',
  '@prisma/adapter-pg': '7.10.0',
  '@prisma/client': '7.10.0',
  'drizzle-orm': '0.45.0',
  knex: '2.5.1',
  // Early releases of 0.28 do not record the end of a transaction, so `once.in` cannot refuse every late call.
  kysely: '0.28.17',
  pg: '8.11.0',
  'pg-cursor': '2.10.0',
  postgres: '4.3.0',
  postgres3: 'npm:postgres@3.4.5',
  sequelize: '6.37.0',
  typeorm: '0.3.20',
}

/** A library is listed even if package.json has the same release, so that it loads the driver of this list. */
export const NEWEST: Packages = {
  '@electric-sql/pglite': '0.6.4',
  '@hono/node-server': '2.1.13',
  '@mikro-orm/core': '7.2.16',
  '@mikro-orm/postgresql': '7.2.16',
  '@prisma/adapter-pg': '7.10.1',
  '@prisma/client': '7.10.1',
  amqplib: '2.4.4',
  bullmq: '6.9.0',
  'drizzle-orm': '0.45.4',
  'graphile-worker': '0.18.0',
  hono: '5.0.3',
  knex: '3.3.0',
  kysely: '0.29.10',
  pg: '8.23.1',
  'pg-boss': '12.40.0',
  'pg-cursor': '2.22.1',
  postgres: '4.4.0',
  postgres3: 'npm:postgres@3.4.12',
  sequelize: '6.37.8',
  typeorm: '1.1.4',
}

export const OLDEST_MONGODB: Packages = { mongodb: '5.9.0', mongoose: '7.6.0' }

/** No Mongoose takes the driver 8 yet, so it installs a driver 7 for itself. */
export const NEWEST_MONGODB: Packages = { mongodb: '8.0.0', mongoose: '9.13.7' }
