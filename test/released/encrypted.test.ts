/**
 * Encrypted rows as earlier releases wrote them: an operation that is done and one that is half done, with steps of each type.
 *
 * test/released/stored/encrypted-1.sql is never changed. A new form of encrypted text gets a file of its own, which
 * `STORED_FIXTURES=write npx vitest run test/released/encrypted.test.ts` makes, and a reader of the old ones.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { EffectRefused } from '../../src/index.ts'
import { CARD, keyOf, pay } from '../support/scenes/card.ts'
import { type JobSetup, openJobs } from '../support/scenes/jobs.ts'

const FILE = 'test/released/stored/encrypted-1.sql'
const columns = (names: string): readonly string[] => names.split(' ')
const TABLES = {
  operation: columns(
    'id state fingerprint_mode fingerprint scope outcome_version outcome fence claims failures kind kind_version payload',
  ),
  step: columns(
    'operation_id name position type state result_version result fence delivery request request_hash provider_key ' +
      'key_generation attempts looks',
  ),
}

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
  // The file's database had no name, which would go into the provider keys.
  await setup.admin.query('delete from effectively_once.migration where version = 10000')
})
afterAll(() => setup.close())
beforeEach(() => setup.admin.query('truncate effectively_once.operation cascade'))

/** `write`: the second job stops after its steps. `read`: nothing that was done is done again. */
async function jobs(act: 'write' | 'read'): Promise<readonly unknown[]> {
  const run = <T>(value: T): T => {
    if (act === 'read') throw new Error('it was done again')
    return value
  }
  const kind = setup.once().define('stored', {
    encryption: { current: 'a', keys: { a: keyOf(1) } },
    handler: async (op, { stops }: { readonly stops: boolean }) => {
      const refused = await op
        .effect('refused', {
          request: { card: CARD },
          delivery: 'keyed',
          call: () => Promise.reject(run(Object.assign(new Error('no'), { status: 402 }))),
        })
        .catch((error: unknown) => (error instanceof EffectRefused ? error.refusal.status : error))
      const nothing = await op.memo('nothing', () => run(undefined))
      const paid = await pay(op, CARD, () => run({ receipt: CARD }))
      if (stops && act === 'write') throw new Error('stops')
      return [refused, nothing === undefined, paid]
    },
  })
  const outcomes: unknown[] = []
  for (const stops of [false, true]) {
    const job = { scope: ['acme', 'stored'], key: `stops ${stops}`, payload: { stops } }
    outcomes.push(await kind.run(job).then(({ value }) => value, String))
  }
  return outcomes
}

const OUTCOME = [402, true, [{ card: CARD }, [{ card: CARD }], { receipt: CARD }]]

test('R41: newly encrypted data has the form of the newest file', async () => {
  expect(await jobs('write')).toEqual([OUTCOME, 'Error: stops'])
  const written = await rows()
  if (process.env['STORED_FIXTURES'] === 'write' && !existsSync(FILE)) writeFileSync(FILE, sqlOf(written))
  await setup.admin.query('truncate effectively_once.operation cascade')
  await setup.admin.query(readFileSync(FILE, 'utf8'))
  expect(comparable(written)).toEqual(comparable(await rows()))
})

test('R41, I3: an encrypted outcome of format 1 is replayed, and an operation continues after its encrypted steps', async () => {
  await setup.admin.query(readFileSync(FILE, 'utf8'))
  expect(await jobs('read')).toEqual([OUTCOME, OUTCOME])
})

type Rows = Readonly<Record<keyof typeof TABLES, readonly Readonly<Record<string, string | null>>[]>>

async function rows(): Promise<Rows> {
  const read = async (table: keyof typeof TABLES) => {
    const texts = TABLES[table].map((column) => `${column}::text`).join(', ')
    return (await setup.admin.query(`select ${texts} from effectively_once.${table} order by 1, 2`)).rows
  }
  return { operation: await read('operation'), step: await read('step') }
}

/** Only format and key id, because the later bytes depend on the nonce. The file's fingerprints are from before they had a secret. */
function comparable(all: Rows): unknown {
  const withoutFingerprints = JSON.stringify(all, (name, value: unknown) =>
    name === 'fingerprint' ? undefined : value,
  )
  return JSON.parse(withoutFingerprints, (_, value: unknown) =>
    typeof value === 'string' && value.startsWith('encrypted:')
      ? Buffer.from(value.slice('encrypted:'.length), 'base64').toString('latin1', 0, 3)
      : value,
  )
}

function sqlOf(all: Rows): string {
  const literal = (value: string | null | undefined) => (value == null ? 'null' : pg.escapeLiteral(value))
  const insert = (table: keyof typeof TABLES, more: string, values: string) => {
    const lines = all[table].map(
      (row) => `  (${values}, ${TABLES[table].map((name) => literal(row[name])).join(', ')})`,
    )
    return `insert into effectively_once.${table}\n  (${more}, ${TABLES[table].join(', ')})\nvalues\n${lines.join(',\n')};\n`
  }
  return (
    "-- Encrypted rows as this format's release wrote them. Never changed: databases have them.\n" +
    insert('operation', 'token, expires_at', "gen_random_uuid(), 'infinity'") +
    insert('step', 'first_attempt_at, last_attempt_at', 'now(), now()')
  )
}
