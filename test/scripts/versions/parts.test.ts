/** Lists of test files name them by path, so a file that is moved could leave its list unnoticed. */
import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { OLDEST, OLDEST_MONGODB, type Packages, PREVIOUS } from '../../../scripts/versions/packages.ts'
import { filesOf, PARTS, projectOf } from '../../../scripts/versions/parts.ts'
import { FURTHER_STORES, SIZED, THREE_SIZES } from '../../support/sized-files.ts'

test.for([
  ['oldest', 'stores/postgres/connection/batch.', 'client/send.'],
  ['oldest-heavy', 'postgres/libraries/libraries.', 'conformance/outbox.'],
  ['oldest-mongodb', 'mongodb/mongoose.', 'conformance/mongodb-shards.'],
  ['previous', 'frameworks/nestjs-module.', 'runners/bullmq.'],
  ['servers', 'conformance/rabbitmq.', 'rabbitmq/cluster.'],
  ['stores', 'conformance/job.', 'conformance/pglite.'],
] as const)('the part %s runs %s, and not %s', ([name, taken, left]) => {
  const part = PARTS[name] ?? expect.unreachable()
  const files = filesOf(part)
  expect(files).toContain(filesOf(part, [taken])[0])
  expect(files).not.toContain(filesOf(part, [left])[0])
})

test('a pattern takes files of every tier, and each runs in its own project', () => {
  const part = { needs: [], runs: ['adapters/'] }
  expect(new Set(filesOf(part).map((file) => projectOf(file, part)))).toEqual(new Set(['quick', 'heavy', 'release']))
})

test('a pattern or a text of --only that matches no file is an error', () => {
  expect(() => filesOf({ needs: [], runs: ['client/', 'gone.'] })).toThrow('no test file matches "test/gone."')
  expect(() => filesOf({ needs: [], runs: 'quick', except: ['gone.'] })).toThrow('no test file matches')
  expect(() => filesOf({ needs: [], runs: 'quick' }, ['test/gone.'])).toThrow('no test file matches')
})

test.for([
  ['`pg`', 'pg'],
  ['postgres.js', 'postgres3', 'postgres'],
  ['PGlite', '@electric-sql/pglite'],
  ['Drizzle', 'drizzle-orm'],
  ['Knex', 'knex'],
  ['Kysely', 'kysely'],
  ['MikroORM', '@mikro-orm/core'],
  ['Prisma', '@prisma/client'],
  ['Sequelize', 'sequelize'],
  ['TypeORM', 'typeorm'],
  ["MongoDB's driver", 'mongodb'],
  ['Mongoose', 'mongoose'],
  ['Hono', 'hono'],
  ['Koa', 'koa'],
  ['NestJS', '@nestjs/core'],
  ['pg-boss', 'pg-boss'],
  ['Graphile Worker', 'graphile-worker'],
])('the manual names the versions of %s that the runs install', ([title, ...names]) => {
  const { devDependencies } = JSON.parse(readFileSync('package.json', 'utf8')) as { devDependencies: Packages }
  const runs = [devDependencies, { ...OLDEST, ...OLDEST_MONGODB, ...PREVIOUS }]
  const cells = runs.map((run) => names.map((name) => /\d+\.\d+/.exec(run[name] ?? '')?.[0]).join(' and '))
  expect(readFileSync('docs/reference/support.md', 'utf8')).toContain(`| ${title} | ${cells.join(' | ')} |`)
})

test('each file that runs in several tiers exists', () => {
  expect([...SIZED, ...THREE_SIZES, ...FURTHER_STORES].filter((path) => !existsSync(path))).toEqual([])
})
