/** The queries of CHANGELOG.md, on operations that the real code of 0.3.0 has ended. */
import { readFileSync } from 'node:fs'
import { inspect } from 'node:util'
import { compileFunction } from 'node:vm'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { fencesOf } from '../../scripts/docs/markdown.ts'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { type CallFacts, createOnce, type LiveOnce, type LiveOp, notApplied, rejected } from '../../src/index.ts'
import { createDatabase } from '../support/database.ts'
import { openDatabase, sharedMongo } from '../support/mongodb.ts'
import { codeOf } from '../support/released-code.ts'
import { ACT, drained } from './shop.ts'

const today = { createOnce, postgres, mongodb, notApplied, rejected }
const released = await codeOf<typeof today>('21815d9', ['mongodb'])

const HOUR_MS = 3_600_000
const ENCRYPTION = { current: 'k1', keys: { k1: Buffer.alloc(32, 7) } }
const [, SECTION = ''] = readFileSync('CHANGELOG.md', 'utf8').split('### Find calls that 0.3.0 left')
const [SQL = '', MONGOSH = ''] = fencesOf(SECTION).map(({ code }) => code)

type Row = Record<'id' | 'kind' | 'name' | 'state' | 'facts' | 'result', string> & { compensation: boolean }

const PLACES = {
  async PostgreSQL() {
    const database = await createDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    const ask = async (sql: string) => (await pool.query<Row>(sql)).rows
    return {
      storeOf: (code: typeof today) => code.postgres(pool),
      left: () => ask(SQL),
      refused: () => ask(SQL.replace('<>', '=')),
    }
  },
  async MongoDB() {
    const { db, close } = await openDatabase(sharedMongo)
    onTestFinished(close)
    const shell = { getCollection: (name: string) => db.collection(name) }
    const ask = (script: string): Promise<Row[]> => compileFunction(`return ${script}`, ['db'])(shell)
    return {
      storeOf: (code: typeof today) => code.mongodb(db, { answerTimeoutMs: 60_000 }),
      left: () => ask(MONGOSH),
      refused: () => ask(MONGOSH.replace('$ne', '$eq')),
    }
  },
}

const refuse = () => Promise.reject(Object.assign(new Error('refused'), { status: 400 }))

function pay(op: LiveOp<unknown>, name: string, call: () => unknown = () => ({ id: `${name}_1` })) {
  // 0.3.0 knows no direction.
  const facts = { amount: 4200, currency: 'EUR', reference: 'order-7' } as CallFacts
  return op.effect(name, { request: null, delivery: 'keyed', facts, call })
}

async function chargeAndFail(op: LiveOp<unknown>) {
  await pay(op, 'charge')
  throw new Error('the warehouse is down')
}

const soldOut = (refund?: () => unknown) => async (op: LiveOp<unknown>) => {
  await pay(op, 'charge')
  op.onRejected?.('undo', () => pay(op, 'refund', refund).catch(() => {}))
  return released.rejected('sold out')
}

/** Gives a job of each kind one attempt, and then the ending that its name says. */
async function endJobs(old: LiveOnce<unknown>): Promise<void> {
  const jobOf = (key: string, payload = 1) => ({ scope: 'shop', key, payload })
  const attempted = async (name: string, handler: (op: LiveOp<unknown>, payload: number) => unknown) => {
    const kind = old.define(name, { handler, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } })
    const work = () => drained(old.worker({ kinds: [kind] }))
    await kind.start(jobOf(name), name === 'replaced' ? { whenExists: 'latest' } : {})
    await work()
    return { kind, work }
  }
  await attempted('succeeded', (op) => pay(op, 'charge'))
  await attempted('unfinished', chargeAndFail)
  await attempted('refunded', soldOut())
  await attempted('refund-refused', soldOut(refuse))
  await attempted('refused', (op) => pay(op, 'charge', refuse))
  await attempted('refused-later', (op) => pay(op, 'charge').then(() => pay(op, 'ship', refuse)))

  const cancelled = await attempted('cancelled', chargeAndFail)
  await cancelled.kind.cancel(jobOf('cancelled'))
  await cancelled.work()

  const replaced = await attempted('replaced', (op, payload) => payload === 1 && chargeAndFail(op))
  await replaced.kind.start(jobOf('replaced', 2), { whenExists: 'latest' })
  await replaced.work()

  for (const key of ['resolved', 'resolved-final']) {
    await attempted(key, chargeAndFail)
    await old.admin.resolve({ scope: 'shop', key, final: key === 'resolved-final' }, released.notApplied(), ACT)
  }
}

function callsByKind(rows: readonly Row[]) {
  const calls: Record<string, string[]> = {}
  for (const { kind, name, state, compensation } of rows) {
    calls[kind] = [...(calls[kind] ?? []), `${name} ${state}${compensation ? ' in a compensation' : ''}`]
  }
  return calls
}

for (const [name, openPlace] of Object.entries(PLACES)) {
  describe.skipIf(name === 'MongoDB' && sharedMongo === undefined)(`on ${name}`, () => {
    async function ended(options: { encryption?: typeof ENCRYPTION } = {}) {
      const place = await openPlace()
      const open = (code: typeof today) => {
        const once = code.createOnce<unknown>({ store: place.storeOf(code), quiet: true, purge: false, ...options })
        onTestFinished(() => once.close())
        return once
      }
      const old = open(released)
      await old.migrate()
      await endJobs(old)
      return { ...place, once: open(today) }
    }

    test('the queries find the charges and refusals that no list shows, before and after the migration', async () => {
      const { once, left, refused } = await ended()
      const rows = await left()
      expect(callsByKind(rows)).toEqual({
        cancelled: ['charge done'],
        replaced: ['charge done'],
        resolved: ['charge done'],
        'resolved-final': ['charge done'],
        'refused-later': ['charge done', 'ship refused'],
        'refund-refused': ['charge done', 'refund refused in a compensation'],
        refunded: ['charge done', 'refund done in a compensation'],
      })
      for (const charge of rows.filter((row) => row.name === 'charge')) {
        expect(charge).toMatchObject({ facts: expect.stringContaining('order-7'), result: '{"id":"charge_1"}' })
      }

      await once.migrate()
      expect(await once.admin.unaccounted()).toEqual([])
      expect(await once.admin.refused()).toEqual([])
      expect(await left()).toEqual(rows)
      expect(Object.keys(callsByKind(await refused())).sort()).toEqual(['refund-refused', 'refused', 'refused-later'])
    })

    test('an id from the query leads to the reference and the result of an encrypted charge', async () => {
      const { once, left } = await ended({ encryption: ENCRYPTION })
      await once.migrate()
      const row = (await left()).find(({ kind }) => kind === 'cancelled')
      expect(JSON.stringify(row)).not.toMatch(/order-7|charge_1/)
      // The command `show` prints both.
      const id = String(row?.id)
      const { hits } = await once.admin.find(id)
      const shown = await once.admin.show({ id }, { data: true, ...ACT })
      expect(hits).toMatchObject([{ calls: [{ reference: 'order-7' }] }])
      expect(inspect(shown, { depth: null })).toContain('charge_1')
    })
  })
}
