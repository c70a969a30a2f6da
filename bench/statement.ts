/**
 * Statement: time and memory of `once.admin.compare`, if all rows match and if all differ, and of the command.
 * `--messages` is the number of calls and of rows. Each comparison has a process of its own, which loads only the built package.
 *
 * @module
 */

import { execFile } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { startDatabase } from './database.ts'
import { type Result, valueResult } from './report.ts'
import { core, DIST, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const CHILD = `
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
const [connectionString, size, prefix] = process.argv.slice(1)
async function* rows() {
  for (let n = 1; n <= Number(size); n++) {
    const [id, providerKey, reference] = [prefix + 'ch_' + n, prefix + 'key-' + n, prefix + 'order-' + n]
    yield { id, providerKey, reference, amount: '12.50', currency: 'EUR', atMs: Date.now() }
  }
}
const pool = new pg.Pool({ connectionString })
const period = { fromMs: Date.now() - 86_400_000, toMs: Date.now() + 86_400_000 }
const { total } = await createOnce({ store: postgres(pool) }).admin.compare(rows(), { effect: 'charge', ...period })
await pool.end()
console.log(JSON.stringify({ total, seconds: process.uptime(), mebibytes: process.resourceUsage().maxRSS / 1024 }))`

const USAGE = `data:text/javascript,process.on('exit', () =>
  console.log(JSON.stringify({ seconds: process.uptime(), mebibytes: process.resourceUsage().maxRSS / 1024 })))`

const CALLS = `
with made as (
  insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at)
  select md5(n::text)::uuid, gen_random_uuid(), 'succeeded', 'canonical', '', '["payments"]', 1, now() + interval '30 days'
  from generate_series(1, $1::int) n
)
insert into effectively_once.step (operation_id, name, position, type, state, result_version, result, fence, delivery,
  provider_key, key_generation, attempts, looks, last_attempt_at, facts)
select md5(n::text)::uuid, 'charge', 0, 'effect', 'done', 1, format('{"id":"ch_%s","status":"succeeded"}', n), 1, 'keyed',
  'key-' || n, 0, 1, 0, clock_timestamp(), format('{"amount":1250,"currency":"EUR","reference":"order-%s","direction":"in"}', n)
from generate_series(1, $1::int) n`

export async function statementSuite({ say, messages: size = 1_000_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const pool = database.pool({})
    await core.createOnce({ store: stores.postgres(pool) }).migrate()
    await pool.query(CALLS, [size])
    await pool.query('vacuum analyze')
    await database.settle()
    const results: Result[] = []
    const ofFunction = async (prefix: string) => {
      const words = ['--input-type=module', '--eval', CHILD, database.url, String(size), prefix]
      return JSON.parse((await promisify(execFile)(process.execPath, words)).stdout)
    }
    for (const [name, measure, differences] of [
      ['equal', () => ofFunction(''), 0],
      ['different', () => ofFunction('x'), 2 * size],
      ['command', () => ofCommand(database.url, size), 0],
    ] as const) {
      const { total, seconds, mebibytes } = await measure()
      if (total !== differences) throw new Error(`the comparison found ${total} differences, not ${differences}`)
      for (const [what, value, unit] of [['time', seconds, 's'] as const, ['memory', mebibytes, 'MiB'] as const]) {
        const measured = { value, unit, direction: 'lower', quartiles: [value, value], pairs: 1 } as const
        results.push(valueResult({ name: `statement-${name}-${what}`, ...measured }, say))
      }
    }
    return { durable: database.durable, versions: { postgres: database.version }, results }
  } finally {
    await database.stop()
  }
}

/** The whole command, with a file in the form of Stripe's balance report. */
async function ofCommand(url: string, size: number) {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'effectively-once-statement-'))
  const [file, now] = [join(folder.path, 'balance.csv'), new Date().toJSON().slice(0, 19).replace('T', ' ')]
  function* text() {
    yield 'balance_transaction_id,created_utc,available_on_utc,currency,gross,fee,net,reporting_category,source_id,description\n'
    for (let n = 1; n <= size; n++) {
      yield `txn_3MiN3gLkdIwHu7ix${n},${now},${now},eur,12.50,0.43,12.07,charge,ch_${n},"Order ${n}, web shop"\n`
    }
  }
  await pipeline(text, createWriteStream(file))
  const period = ['--from', '1d', '--to', new Date(Date.now() + 86_400_000).toJSON()]
  const words = [fileURLToPath(new URL('cli/main.js', DIST)), 'compare', file, '--effect', 'charge', ...period]
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--import',
    USAGE,
    ...words,
    '--json',
    '--database',
    url,
  ])
  return Object.assign(
    {},
    ...stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  )
}
