/** `whenExists: 'latest'`: the newest payload runs last, in every state of the earlier job. */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { createDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'

let database: Awaited<ReturnType<typeof createDatabase>>
let pool: pg.Pool

beforeAll(async () => {
  database = await createDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  await createOnce({ store: postgres(pool) }).migrate()
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

test('SC52: a search index follows a customer who changes while it is written, and after that', async () => {
  const once = createOnce({ store: postgres(pool) })
  const seen: { name: string; sentAs: string }[] = []
  const annMayEnd = new AbortController()
  let atWork = 0
  let atWorkMost = 0
  const index = once.define('customer.index', {
    handler: async (op, { name }: { name: string }) => {
      atWork += 1
      atWorkMost = Math.max(atWorkMost, atWork)
      if (name === 'Ann' && seen.length === 0) await pause(60_000, annMayEnd.signal)
      seen.push({ name, sentAs: op.downstreamKey('index') })
      atWork -= 1
    },
  })
  const change = (name: string) =>
    once.transaction({ scope: 'acme', key: `rename ${name}`, payload: name }, async ({ tx }) => {
      const job = { scope: 'acme', key: 'customer:42', payload: { name } }
      return await index.startIn(tx, job, { whenExists: 'latest' })
    })
  const worker = once.worker({ kinds: [index], pollMs: 20, concurrency: 5 })
  await worker.start()
  try {
    expect((await change('Ann')).value).toBe('started')
    await eventually('the first is at work', () => atWork === 1)
    expect((await change('Anna')).value).toBe('started')
    expect((await change('Hannah')).value).toBe('replaced')
    annMayEnd.abort()
    await eventually('the newest is done', () => seen.length === 2)
    expect(seen.map(({ name }) => name)).toEqual(['Ann', 'Hannah'])
    await change('Joan')
    await eventually('it is done again after it was done', () => seen.length === 3)
    expect(new Set(seen.map(({ sentAs }) => sentAs)).size).toBe(3)
    expect(atWorkMost).toBe(1)
  } finally {
    await worker.stop()
  }
})

test('SC52: a job that waits to be repeated does not come after the newer one', async () => {
  const once = createOnce({ store: postgres(pool) })
  const done: string[] = []
  const price = once.define('price.publish', {
    handler: async (_op, amount: string) => {
      if (amount === 'old') throw new Error('the shop is away')
      done.push(amount)
    },
  })
  const start = (amount: string) =>
    price.start({ scope: 'acme', key: 'price:7', payload: amount }, { whenExists: 'latest' })
  const told: string[] = []
  const worker = once.worker({ kinds: [price], pollMs: 20, onEvent: ({ event }) => told.push(event) })
  await worker.start()
  try {
    await start('old')
    await eventually('it has failed', () => told.includes('released'))
    await start('new')
    await eventually('the newest is done', () => done.length === 1)
    expect(await once.admin.unfinished({ states: ['processing'] })).toEqual([])
    expect((await once.admin.history({ scope: 'acme', key: 'price:7' })).map(({ event }) => event)).toContain(
      'replaced',
    )
  } finally {
    await worker.stop()
  }
})
