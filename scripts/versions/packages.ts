/** Packages: the releases that replace those of package.json in a run. They are exact, so a new release changes no verdict. */

export type Packages = Readonly<Record<string, string>>

export const OLDEST: Packages = {
  '@electric-sql/pglite': '0.6.0',
  '@mikro-orm/core': '6.6.0',
  '@mikro-orm/postgresql': '6.6.0',
  '@prisma/adapter-pg': '6.19.3',
  '@prisma/client': '6.19.3',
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

export const OLDEST_MONGODB: Packages = { mongodb: '5.9.0', mongoose: '7.6.0' }

/** The frameworks and job runners before their latest breaking release. */
export const PREVIOUS: Packages = {
  '@hono/node-server': '2.1.9',
  '@nestjs/common': '11.2.10',
  '@nestjs/core': '11.2.10',
  '@nestjs/microservices': '11.2.12',
  '@nestjs/platform-express': '11.2.10',
  '@nestjs/platform-fastify': '11.2.8',
  '@nestjs/swagger': '11.4.8',
  '@nestjs/testing': '11.2.10',
  'graphile-worker': '0.17.3',
  hono: '4.13.19',
  koa: '3.3.1',
  'pg-boss': '10.4.2',
  // The peers of NestJS, which does not find the project's copies from the cache.
  amqplib: '2.4.6',
  kafkajs: '2.2.4',
  'reflect-metadata': '0.2.2',
  rxjs: '7.8.2',
}
