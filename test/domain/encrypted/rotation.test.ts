/**
 * Keys rotate while old and new processes run side by side. A process that lacks the key of a record leaves it to the
 * others.
 */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { type EncryptionKeys, idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { CARD, keyOf, pay } from '../../support/scenes/card.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

const [k1, k2] = [keyOf(1), keyOf(2)]
const OLD: EncryptionKeys = { current: 'k1', keys: { k1 } }
const EXTENDED: EncryptionKeys = { current: 'k1', keys: { k1, k2 } }
const NEW: EncryptionKeys = { current: 'k2', keys: { k1, k2 } }

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
})
afterAll(() => setup.close())
beforeEach(() => setup.admin.query('truncate effectively_once.operation cascade'))

/** A process with these keys, for encryption and for fingerprints. `available`: whether its provider answers. */
function processWith(secrets: EncryptionKeys, available = true) {
  const once: LiveOnce<pg.PoolClient> = createOnce({ store: postgres(setup.admin), secrets, quiet: true })
  const state = { calls: 0, started: 0 }
  const options = { mode: 'run' as const, scope: () => 'acme', operation: 'POST /payments', encryption: secrets }
  const route = idempotency(once, options, async (_request, { op }) => {
    state.started += 1
    const paid = await pay(op, CARD, () => {
      state.calls += 1
      if (!available) throw Object.assign(new Error('busy'), { status: 429 })
      return { receipt: 1 }
    })
    return Response.json(paid, { status: 201 })
  })
  const send = async (key: string) => {
    const headers = { 'idempotency-key': key, 'content-type': 'application/json' }
    const answer = await route(new Request('http://localhost/payments', { method: 'POST', headers, body: '{}' }))
    const body = (await answer.json()) as { readonly code?: string }
    return answer.status < 400 ? [answer.status, answer.headers.get('idempotent-replayed')] : [answer.status, body.code]
  }
  return { once, state, send }
}

test('SC23: new processes use a key that old ones do not have: the order is continued and replayed by a process with the key', async () => {
  const key = randomUUID()
  const [old, fresh] = [processWith(OLD), processWith(NEW)]
  expect(await processWith(NEW, false).send(key)).toEqual([503, 'TOO_BUSY'])
  // More often than an operation may fail before it is parked.
  for (let tries = 0; tries < 25; tries++) expect(await old.send(key)).toEqual([503, 'SECRET_MISSING'])
  expect(await fresh.send(key)).toEqual([201, null])
  expect(await old.send(key)).toEqual([503, 'SECRET_MISSING'])
  expect(await fresh.send(key)).toEqual([201, 'true'])
  expect([old.state, fresh.state]).toEqual([
    { calls: 0, started: 0 },
    { calls: 1, started: 1 },
  ])
})

test.each([
  ['the ring is extended', OLD, EXTENDED],
  ['the new key is used', EXTENDED, NEW],
])(
  'SC23: while %s, either process continues an operation that the other began, and replays it',
  async (_, before, after) => {
    for (const [first, second] of [[before, after] as const, [after, before] as const]) {
      const key = randomUUID()
      expect(await processWith(first, false).send(key)).toEqual([503, 'TOO_BUSY'])
      expect(await processWith(second).send(key)).toEqual([201, null])
      expect(await processWith(first).send(key)).toEqual([201, 'true'])
    }
  },
)

test('SC23: a worker without the key of a job leaves it to one that has it, and does not count a failure', async () => {
  const kindOf = (once: LiveOnce<pg.PoolClient>, encryption: EncryptionKeys) =>
    once.define('rotated', { encryption, handler: (_op, payload: unknown) => payload })
  const [old, fresh] = [createOnce({ store: postgres(setup.admin), quiet: true }), setup.once()]
  const job = { scope: 'acme', key: randomUUID(), payload: CARD }
  await kindOf(fresh, NEW).start(job)
  const released: string[] = []
  const worker = old.worker({
    kinds: [kindOf(old, OLD)],
    pollMs: 20,
    onEvent: (event) => void (event.event === 'released' && released.push(`${event.state} ${event.reason}`)),
  })
  await worker.start()
  await worker.drain()
  await worker.stop()
  expect(released).toEqual(['processing SECRET_MISSING'])
  expect(await fresh.admin.unfinished({ states: ['processing'] })).toMatchObject([
    { kind: 'rotated', failures: 0, claims: 0 },
  ])
  await setup.advance(10_000)
  expect(await kindOf(fresh, NEW).run(job)).toMatchObject({ value: CARD })
  await expect(kindOf(old, OLD).run(job)).rejects.toMatchObject({ code: 'SECRET_MISSING', retryable: true })
})
