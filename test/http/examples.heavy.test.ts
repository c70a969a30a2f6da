/** The example of each framework, against the built package: an order, its retry, a reused key. */
import { readdirSync, readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createDatabase } from '../support/database.ts'
import { placesOneOrder } from '../support/http/order-example.ts'

const LINES_MAX = 45
const FOLDER = 'examples/frameworks'
const servers = readdirSync(FOLDER).filter((name) => /\.(mjs|ts)$/.test(name))

let database: Awaited<ReturnType<typeof createDatabase>>
beforeAll(async () => {
  database = await createDatabase()
})
afterAll(() => database.drop())

test.each(servers)('R02, R03, I3: %s places an order once', { timeout: 180_000 }, async (name) => {
  expect(readFileSync(`${FOLDER}/${name}`, 'utf8').split('\n').length).toBeLessThanOrEqual(LINES_MAX)
  await placesOneOrder(`${FOLDER}/${name}`, database.url)
})
