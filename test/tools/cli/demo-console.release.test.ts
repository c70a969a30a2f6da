import { existsSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import type { Attention, Columns, Compared, Story } from '../../../tools/console/protocol.ts'
import { startDemo } from '../../support/console-demo.ts'
import { createDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'

const WAIT_MS = 60_000

test('demo --console shows each problem, and leaves nothing after SIGINT', { timeout: 3 * WAIT_MS }, async () => {
  const database = await createDatabase()
  onTestFinished(() => database.drop())
  const demo = await startDemo(database.url)
  onTestFinished(() => demo.stop())
  async function ask<Answer>(name: string, given: object, file = ''): Promise<Answer> {
    const headers = { 'effectively-once-console': '1', origin: new URL(demo.url).origin }
    const body = `${JSON.stringify(given)}\n${file}`
    return (await (await fetch(`${demo.url}?ask=${name}`, { method: 'POST', headers, body })).json()) as Answer
  }
  const problems = async () =>
    (await ask<Attention>('attention', {})).standstills.map(({ state, name, count }) => `${state} ${name} ${count}`)

  await eventually('the first check is done', async () => (await problems()).length > 0, WAIT_MS)
  expect((await problems()).sort()).toEqual([
    'hangs-after-call invoices.export 1',
    'job-fails shipment.book 1',
    'no-queue order.returned.v1 1',
    'no-worker label.print 60',
    'parked refund 1',
    'quarantined order.paid.v1 1',
    'quarantined stock.counted.v1 1000',
    'unaccounted charge 1',
    'unknown pay 2',
  ])

  const { entries } = await ask<Story>('story', { id: demo.reference })
  expect(entries.map(({ event }) => event)).toEqual(expect.arrayContaining(['repeated', 'crashed', 'inDoubt']))

  const comparing = { effect: 'charge', fileName: 'statement.csv', options: {}, ...demo.period }
  const text = readFileSync(demo.statement, 'utf8')
  const { differences } = await ask<Compared>('compare', comparing, text)
  expect(differences.map(({ kind }) => kind)).toEqual(['twice'])
  const { period } = await ask<Columns>('columns', { options: {}, isCut: false }, text)
  const proposed = { ...comparing, fromMs: period?.firstAtMs, toMs: (period?.lastAtMs ?? 0) + 1 }
  expect(await ask('compare', proposed, text)).toMatchObject({ calls: 39, matched: 39 })

  demo.startWorker()
  await eventually('the labels are printed', async () => !(await problems()).join().includes('no-worker'), WAIT_MS)

  await demo.stop()
  const client = new pg.Client(database.url)
  await client.connect()
  const { rows } = await client
    .query(`select from pg_namespace where nspname like '%demo%'`)
    .finally(() => void client.end())
  expect(rows).toEqual([])
  expect(existsSync(dirname(demo.statement))).toBe(false)
})
