/** A reader of the tables tests a guess of a payload against them. Release 0.6.0 shows that the search can find one. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { contentFingerprint } from '../../src/domain/inbox/message/content-fingerprint.ts'
import { type RouteOptions } from '../../src/http/options.ts'
import { createOnce, fingerprint, type OnceOptions, requestFingerprint } from '../../src/index.ts'
import { hash } from '../../src/shared/crypto.ts'
import { columnsWith } from '../support/dump.ts'
import { codeOf } from '../support/released-code.ts'
import { keyOf } from '../support/scenes/card.ts'
import { databaseForOlderReleases } from '../support/upgraded-database.ts'

type Keys = Pick<OnceOptions<pg.PoolClient>, 'secrets' | 'encryption'>
type Options = Pick<RouteOptions<Request>, 'mode' | 'encryption' | 'ignoreMembers' | 'required' | 'doubleSubmitMs'>

const PIN = { pin: '4711', sentAt: 1 }
const OTHER = { pin: '0000', sentAt: 1 }
const KEYS = { current: 'a', keys: { a: keyOf(1) } }
const ROTATED = { current: 'b', keys: { a: keyOf(1), b: keyOf(2) } }
const JSON_TYPE = { 'content-type': 'application/json' }
const TODAY = { createOnce, postgres, idempotency }
const OLD = await codeOf<{ idempotency: typeof idempotency }>('fb2a5c3', ['fetch'])

const database = await databaseForOlderReleases()
const pool = new pg.Pool({ connectionString: database.url })
let runs = 0
beforeEach(async () => {
  runs = 0
  const tables = ['operation', 'inbox', 'inbox_waiting', 'inbox_quarantine'].map((name) => `effectively_once.${name}`)
  await pool.query(`truncate ${tables.join()} cascade`)
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

async function confirms(guess: Uint8Array): Promise<boolean> {
  return (await columnsWith(pool, Buffer.from(guess).toString('hex'))).length > 0
}

function processOf(release: typeof TODAY, keys: Keys = {}) {
  const once = release.createOnce({ store: release.postgres(pool), quiet: true, ...keys })
  onTestFinished(() => once.close())
  async function post(key: string | undefined, body: object, options: Options = {}) {
    const writes = options.mode === 'run' ? undefined : 'none'
    const all = { scope: () => 'ann', operation: 'POST /pin', writes, ...options } as const
    const route = release.idempotency(once, all, () => Response.json(++runs))
    const headers = { ...JSON_TYPE, ...(key !== undefined && { 'idempotency-key': key }) }
    const response = await route(
      new Request('http://shop.test/pin', { method: 'POST', headers, body: JSON.stringify(body) }),
    )
    return response.ok ? 'ok' : refusalIn(await response.json())
  }
  return { once, post }
}

const refusalIn = (problem: unknown) => (problem as { code: string }).code
const count = ({ replayed }: { replayed: boolean }) => (runs += Number(!replayed))
const verdictOf = (call: Promise<unknown>) => call.then(() => 'ok', refusalIn)
const requestGuess = requestFingerprint({
  method: 'POST',
  target: '/pin',
  headers: JSON_TYPE,
  body: Buffer.from(JSON.stringify(PIN)),
})

type Process = ReturnType<typeof processOf>
type Send = (process: Process, key: string, payload: object, ignoreMembers?: string[]) => Promise<string>

const WAYS: Record<string, Send> = {
  'an atomic route': ({ post }, key, body, ignoreMembers) => post(key, body, { ignoreMembers }),
  'a route in steps': ({ post }, key, body, ignoreMembers) => post(key, body, { ignoreMembers, mode: 'run' }),
  'once.transaction': ({ once }, key, payload, ignoreMembers) =>
    verdictOf(once.transaction({ scope: 'ann', key, payload, ignoreMembers }, () => null).then(count)),
  'once.run': ({ once }, key, payload, ignoreMembers) =>
    verdictOf(once.run({ scope: 'ann', key, payload, ignoreMembers }, () => ++runs)),
  'once.statement': ({ once }, key, payload, ignoreMembers) =>
    verdictOf(once.statement({ scope: 'ann', key, payload, ignoreMembers }, { text: 'select 1 as one' }).then(count)),
}

describe.for(Object.entries(WAYS))('%s', ([way, send]) => {
  const guess = (way.includes('route') ? requestGuess : fingerprint(PIN)).value
  const retries = async (process: Process, key: string) => [
    await send(process, key, PIN),
    await send(process, key, PIN, ['sentAt']),
    await send(process, key, OTHER),
  ]

  test('T4: a finished record has neither the plain fingerprint nor the key, and still tells a retry from another payload', async () => {
    const key = randomUUID()
    await send(processOf(TODAY), key, PIN)
    expect([await confirms(guess), await columnsWith(pool, key)]).toEqual([false, []])
    for (const keys of [{}, { secrets: KEYS }, { encryption: KEYS }])
      expect(await retries(processOf(TODAY, keys), key)).toEqual(['ok', 'ok', 'IDEMPOTENCY_KEY_REUSED'])
    expect(runs).toBe(1)
  })

  test('T4: equal payloads under two keys have different fingerprints', async () => {
    for (const key of [randomUUID(), randomUUID()]) await send(processOf(TODAY), key, PIN)
    expect((await pool.query('select distinct fingerprint from effectively_once.operation')).rowCount).toBe(2)
  })

  test('today compares a record of 0.6.0 as before', async () => {
    const key = randomUUID()
    await send(processOf(OLD), key, PIN)
    expect(await confirms(guess)).toBe(true)
    expect([await retries(processOf(TODAY), key), runs]).toEqual([['ok', 'ok', 'IDEMPOTENCY_KEY_REUSED'], 1])
  })
})

test('a job, a double submit and an operation without a payload of 0.6.0 have their duplicates recognised', async () => {
  const key = randomUUID()
  const outcomes = []
  for (const { once, post } of [processOf(OLD), processOf(TODAY)]) {
    count(await once.transaction({ scope: 'ann', key, payload: null }, () => null))
    outcomes.push(await post(undefined, PIN, { required: false, doubleSubmitMs: 60_000 }))
    outcomes.push(await once.define('pin', { key: () => 'card-1', handler: () => null }).add(PIN))
  }
  expect([outcomes, runs]).toEqual([['ok', 'started', 'ok', 'exists'], 2])
})

test('a job under the key of a transaction is a mismatch', async () => {
  const { once } = processOf(TODAY)
  const operation = { scope: 'ann', key: randomUUID(), payload: PIN }
  await once.transaction(operation, () => null)
  expect(await verdictOf(once.define('pin', { handler: () => null }).start(operation))).toBe('IDEMPOTENCY_KEY_REUSED')
})

test('T4: the job that a request has accepted confirms no guess either', async () => {
  const found = []
  for (const release of [TODAY, OLD]) {
    const { once } = processOf(release)
    const kind = once.define('pin', { handler: (_op, _payload: typeof PIN) => null })
    const options = { scope: () => 'ann', operation: 'POST /pin', statusPath: '/status' }
    const route = release.idempotency(once, options, async (_request, { accept }) =>
      Response.json(await accept(kind, PIN)),
    )
    const headers = { 'idempotency-key': randomUUID() }
    expect((await route(new Request('http://shop.test/pin', { method: 'POST', headers }))).ok).toBe(true)
    found.push(await confirms(fingerprint({ kind: 'pin', payload: PIN }).value))
  }
  expect(found).toEqual([false, true])
})

test.for<[string, string | undefined, Options]>([
  ['an atomic route', 'pin:card-1', {}],
  ['a route in steps', 'pin:card-1', { mode: 'run' }],
  ['a double submit', undefined, { required: false, doubleSubmitMs: 60_000 }],
])('T4: with the encryption of %s, even the key confirms no guess', async ([, key, options]) => {
  const { post } = processOf(TODAY)
  for (const encryption of [KEYS, key === undefined ? KEYS : ROTATED])
    expect(await post(key, PIN, { ...options, encryption })).toBe('ok')
  const { rows } = await pool.query('select fingerprint_key from effectively_once.operation')
  expect([rows, runs]).toEqual([[{ fingerprint_key: expect.stringMatching(/^a\./) }], 1])
})

describe('a message', () => {
  const body = JSON.stringify(PIN)
  const guess = contentFingerprint({ type: 'pin', body: Buffer.from(body) })
  const receive = async ({ once }: Process, message: { id?: string; body?: string } = { id: 'm-1' }) => {
    const inbox = once.inbox({ name: 'pins', eager: true, handle: () => void ++runs })
    return (await inbox.receive({ type: 'pin', body, ...message })).outcome
  }

  test.for<[string, typeof TODAY, Keys, boolean]>([
    ['0.6.0', OLD, { encryption: KEYS }, true],
    ['a process without encryption', TODAY, {}, true],
    ['a process with an earlier key', TODAY, { encryption: KEYS }, false],
  ])('T4: is recognised by the mark of %s', async ([, release, keys, isPlain]) => {
    await receive(processOf(release, keys))
    expect(await confirms(guess)).toBe(isPlain)
    const today = processOf(TODAY, { encryption: ROTATED })
    expect(await receive(today)).toBe('duplicate')
    expect([await receive(today, { id: 'm-1', body: JSON.stringify(OTHER) }), runs]).toEqual(['quarantined', 1])
  })

  test('T4: without an id confirms no guess in the encrypted quarantine', async () => {
    const found = []
    for (const release of [TODAY, OLD]) {
      expect(await receive(processOf(release, { encryption: KEYS }), {})).toBe('quarantined')
      found.push(await confirms(hash('sha256', body, 'buffer')))
    }
    expect(found).toEqual([false, true])
  })

  test('T4: for a listener confirms no guess with encryption', async () => {
    const found = []
    for (const keys of [{ encryption: KEYS }, {}]) {
      const { once } = processOf(TODAY, keys)
      const listeners = await once.listen({ pins: { topics: ['pin'], handle: () => void ++runs } })
      await once.transaction({ scope: 'ann', key: randomUUID(), payload: null }, async ({ outbox }) => {
        await outbox.add({ topic: 'pin', payload: PIN })
      })
      await listeners.drain()
      await once.close()
      found.push(await confirms(guess))
    }
    expect([found, runs]).toEqual([[false, true], 2])
  })
})
