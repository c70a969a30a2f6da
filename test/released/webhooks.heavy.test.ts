/** Webhook events that the real routes of 0.2.0 have stored, and whose id or scope has changed since; events that 0.6.0 has parked. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { adyen, shopify, stripe, type WebhookProvider } from '../../src/adapters/webhooks/index.ts'
import type { SignedPost, WebhookEvent } from '../../src/http/webhook/provider.ts'
import { createOnce } from '../../src/index.ts'
import type { Database } from '../support/database.ts'
import { ADYEN_KEY, SECRET } from '../support/http/signers.ts'
import { codeOf, type Release } from '../support/released-code.ts'
import { databaseForOlderReleases } from '../support/upgraded-database.ts'

const today = { createOnce, postgres, webhook, adyen, shopify, stripe }
type Code = typeof today

interface Case {
  readonly from: (code: Code) => WebhookProvider
  /** Posts with different numbers are different events. */
  readonly post: (from: WebhookProvider, n: number) => SignedPost
}

const CARD: Case = {
  from: (code) => code.adyen({ secrets: ADYEN_KEY }),
  post: (from, n) =>
    from.sign({ eventCode: 'RECURRING_CONTRACT', pspReference: 'T', success: 'true', originalReference: `P${n}` }),
}
const CASES: Record<string, Case> = {
  "Adyen's stored card": CARD,
  "Shopify's XML": {
    from: (code) => code.shopify({ secrets: SECRET }),
    post: (from, n) => from.sign(`<product><id>${n}</id></product>`, { id: 'e1', type: 'products/create' }),
  },
  "Stripe's thin event": {
    from: (code) =>
      code.stripe<{ id: string }>({ secrets: SECRET, id: ({ payload }) => payload.id.replace('thin', 'evt') }),
    post: (from, n) => from.sign({ id: `thin_${n}`, type: 'v1.customer.created', context: 'acct_1' }),
  },
}

let release: Release & Code
let database: Database
let pool: pg.Pool
const stops: (() => Promise<unknown>)[] = []

beforeAll(async () => {
  release = await codeOf<Code>('45c9c98', ['fetch', 'webhooks'])
  database = await databaseForOlderReleases()
  pool = new pg.Pool({ connectionString: database.url })
  await pool.query('create table runs (scope text)')
})
afterAll(async () => {
  await Promise.all(stops.map((stop) => stop()))
  await pool.end()
  await database.drop()
})

/** An old and a new process with one scope. `then` ends each handler. */
function deploy({ from, post }: Case, then: (event: WebhookEvent) => unknown = () => {}, options = {}, old = release) {
  const scope = randomUUID()
  const warned: string[] = []
  const processOf = (code: Code) => {
    const once = code.createOnce({ store: code.postgres(pool), onEvent: (warning) => warned.push(warning.code) })
    stops.push(() => once.stop())
    const route = code.webhook(once, { from: from(code), scope, onError() {}, ...options }, async (event, { tx }) => {
      await tx.query('insert into runs values ($1)', [scope])
      return await then(event)
    })
    const send = async (n: number) => (await route(new Request('http://127.0.0.1/hook', post(from(code), n)))).status
    return Object.assign(send, { once, route })
  }
  const runs = async () => (await pool.query('select from runs where scope = $1', [scope])).rowCount
  return { old: processOf(old), fresh: processOf(today), runs, warned, scope }
}

describe.each(Object.entries(CASES))('%s', (_name, one) => {
  test('an event that 0.2.0 has stored stays a repeat', async () => {
    const { old, fresh, runs } = deploy(one)
    expect([await old(1), await fresh(1), await runs()]).toEqual([200, 200, 1])
  })

  test("today's events run once each", async () => {
    const { fresh, runs, warned } = deploy(one)
    await Promise.all([fresh(1), fresh(2)])
    expect([await fresh(1), await fresh(2), await runs()]).toEqual([200, 200, 2])
    expect(warned).toEqual([])
  })
})

test('an event that may hide behind a record of 0.2.0 is reported', async () => {
  const { old, fresh, warned } = deploy(CARD)
  await old(1)
  await fresh(2)
  expect(warned).toEqual(['webhook-former-id'])
})

test('after an erasure the first event stays a repeat, and the next one with the card runs', async () => {
  const { fresh, runs, scope } = deploy(CARD)
  await fresh(1)
  const report = await fresh.once.admin.erase({ scope }, { actor: 'ann', reason: 'asked' })
  expect(report).toMatchObject({ operations: 1 })
  expect([await fresh(1), await fresh(2), await runs()]).toEqual([200, 200, 2])
})

test('an event that 0.2.0 has parked stays parked if another event has used its id, and runs when it is sent again', async () => {
  const ends = [() => Promise.reject(new Error('down'))]
  const { old, fresh, runs, scope } = deploy(CARD, () => ends.shift()?.(), { failuresMax: 1 })
  expect([await old(1), await fresh(2), await runs()]).toEqual([202, 200, 1])
  const { once, route } = fresh
  const parked = async () => (await once.admin.unfinished()).filter((job) => job.scope.includes(scope))
  const id = (await parked())[0]?.id ?? ''
  await once.admin.redrive({ id }, { actor: 'ann', reason: 'upgraded' })
  const worker = once.worker({ kinds: [route.parked], onEvent() {} })
  await worker.start()
  await worker.drain()
  expect(await parked()).toMatchObject([{ id, state: 'parked' }])
  expect([await fresh(1), await runs()]).toEqual([200, 2])
})

describe('an event that 0.6.0 has parked', () => {
  const PAID: Case = {
    from: (code) => code.stripe({ secrets: SECRET }),
    post: (from, n) => from.sign({ id: `evt_${n}` }),
  }

  /** The handler fails once, and reads a header. */
  async function failingOnce() {
    let calls = 0
    const then = ({ headers }: WebhookEvent) =>
      calls++ === 0 ? Promise.reject(new Error('down')) : void headers['x-trace']
    const deployed = deploy(PAID, then, { failuresMax: 1 }, await codeOf<Code>('fb2a5c3', ['fetch', 'webhooks']))
    const { admin } = deployed.fresh.once
    const jobs = async () =>
      (await admin.unfinished({ states: ['processing', 'parked'] })).filter(({ scope }) =>
        scope.includes(deployed.scope),
      )
    return { ...deployed, admin, jobs }
  }

  async function work({ once, route }: ReturnType<typeof deploy>['fresh']): Promise<void> {
    const worker = once.worker({ kinds: [route.parked], onEvent() {} })
    await worker.start()
    await worker.drain()
    await worker.stop()
  }

  test('finishes, although its handler reads a header', async () => {
    const { old, fresh, runs, admin, jobs } = await failingOnce()
    expect(await old(1)).toBe(202)
    for (const { id } of await jobs()) await admin.redrive({ id }, { actor: 'ann', reason: 'upgraded' })
    await work(fresh)
    expect([await runs(), await jobs()]).toEqual([1, []])
  })

  test('is removed by a success', async () => {
    const { old, fresh, runs, jobs } = await failingOnce()
    expect([await old(1), await fresh(1), await runs(), await jobs()]).toEqual([202, 200, 1, []])
  })
})
