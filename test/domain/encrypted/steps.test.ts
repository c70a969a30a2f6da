/** With `encryption` nothing that an operation stores can be read in the database, for every kind of owner and every ending. */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { type EncryptionKeys, idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { EffectRefused, found, type LiveKind, type LiveOnce } from '../../../src/index.ts'
import { Latch } from '../../support/http/latch.ts'
import { CARD, keyOf, leaks, pay } from '../../support/scenes/card.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

const encryption: EncryptionKeys = { current: 'a', keys: { a: keyOf(1) } }
const ACT = { actor: 'webhook', reason: 'evt_1' }

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
})
afterAll(() => setup.close())
beforeEach(() => setup.admin.query('truncate effectively_once.operation cascade'))

type Charge = Parameters<typeof pay>[2]
type Payment = LiveKind<pg.PoolClient, { readonly card: string }, unknown>

const paymentOf = (once: LiveOnce<pg.PoolClient>, call: Charge, keys: EncryptionKeys = encryption): Payment =>
  once.define('payment', {
    encryption: keys,
    handler: (op, { card }: { readonly card: string }) => pay(op, card, call),
  })

const jobOf = () => ({ scope: 'acme', key: randomUUID(), payload: { card: CARD } })
const PAID = [{ card: CARD }, [{ card: CARD }], { receipt: CARD }]

test('T4: an encrypted kind stores no readable card number, and its outcome is replayed', async () => {
  const job = jobOf()
  const kind = paymentOf(setup.once(), () => ({ receipt: CARD }))
  expect(await kind.run(job)).toMatchObject({ value: PAID, replayed: false })
  expect(await leaks(setup.admin)).toEqual([])
  expect(await kind.run(job)).toMatchObject({ value: PAID, replayed: true })
})

test('T4: without encryption the same payment can be read, so the search above can fail', async () => {
  const once = setup.once()
  const kind = once.define('payment', { handler: (op, payload: { card: string }) => pay(op, payload.card, () => 1) })
  await kind.run(jobOf())
  expect(await leaks(setup.admin)).toEqual(['effectively_once.operation', 'effectively_once.step'])
})

test('T4, SC3: nothing can be read while a call is under way, and a successor continues from the encrypted steps', async () => {
  const job = jobOf()
  const provider = new Latch()
  const first = paymentOf(setup.once(), async () => {
    await provider.wait()
    return { receipt: CARD }
  })
  const lost = first.run(job).catch((error: unknown) => error)
  await provider.reached
  expect(await leaks(setup.admin)).toEqual([])
  await setup.advance(60_000)
  expect(await paymentOf(setup.once(), () => ({ receipt: CARD })).run(job)).toMatchObject({ value: PAID })
  // An owner that was replaced stores the answer of the first call.
  provider.open()
  expect(await lost).toMatchObject({ code: 'LEASE_LOST' })
  expect(await leaks(setup.admin)).toEqual([])
})

test('T4: a worker runs an encrypted job, and a refusal stores no readable card number', async () => {
  const once = setup.once()
  const refusal = Object.assign(new Error(`card ${CARD} was declined`), { status: 402 })
  const kind = paymentOf(once, () => Promise.reject(refusal))
  const job = jobOf()
  await kind.start(job)
  expect(await leaks(setup.admin)).toEqual([])
  const worker = once.worker({ kinds: [kind], pollMs: 20 })
  await worker.start()
  await worker.drain()
  await worker.stop()
  expect(await leaks(setup.admin)).toEqual([])
  expect(await kind.run(job)).toMatchObject({ state: 'rejected', rejection: { effect: 'charge', status: 402 } })
})

test('T4: an encrypted route of mode run stores no readable card number', async () => {
  const once = setup.once()
  const options = { mode: 'run' as const, scope: () => 'acme', operation: 'POST /payments', encryption }
  const route = idempotency(once, options, async (request, { op }) => {
    const { card } = (await request.json()) as { readonly card: string }
    const refused = await op
      .effect('refused', {
        request: { card },
        delivery: 'keyed',
        call: () => Promise.reject(Object.assign(new Error('no'), { status: 402 })),
      })
      .catch((error: unknown) => error instanceof EffectRefused)
    return Response.json([refused, await pay(op, card, () => ({ receipt: card }))], { status: 201 })
  })
  const headers = { 'idempotency-key': randomUUID(), 'content-type': 'application/json' }
  const send = () => {
    const body = JSON.stringify({ card: CARD })
    return route(new Request('http://localhost/payments', { method: 'POST', headers, body }))
  }
  const first = await send()
  expect([first.status, await first.json()]).toEqual([201, [true, PAID]])
  expect(await leaks(setup.admin)).toEqual([])
  const again = await send()
  expect([again.headers.get('idempotent-replayed'), await again.json()]).toEqual(['true', [true, PAID]])
})

/** A payment whose call got no answer, by a process with the keys. Gives the key that the provider got. */
async function doubtful(job: ReturnType<typeof jobOf>, keys: EncryptionKeys = encryption): Promise<string> {
  let providerKey = ''
  const once = setup.once()
  const kind = once.define('payment', {
    encryption: keys,
    handler: (op, { card }: { readonly card: string }) =>
      op.effect('charge', {
        request: { card },
        delivery: 'at-most-once',
        call: (_request, { idempotencyKey }) => {
          providerKey = idempotencyKey
          throw new Error('no answer')
        },
      }),
  })
  await expect(kind.run(job)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  return providerKey
}

const resumed = (once: LiveOnce<pg.PoolClient>, keys: EncryptionKeys = encryption) =>
  once.define('payment', {
    encryption: keys,
    handler: (op, { card }: { readonly card: string }) =>
      op.effect('charge', { request: { card }, delivery: 'at-most-once', call: () => 'called again' }),
  })

test('T4: a result that a webhook proves is encrypted with the keys of its operation, and its request stays until then', async () => {
  const [job, once] = [jobOf(), setup.once()]
  const providerKey = await doubtful(job)
  const kind = resumed(once)
  expect(await once.admin.resolve({ providerKey }, found({ receipt: CARD }), ACT)).toBe('resolved')
  expect(await leaks(setup.admin)).toEqual([])
  expect(await kind.run(job)).toMatchObject({ value: { receipt: CARD } })
})

test('T4: the outcome that a person gives to an encrypted job is encrypted', async () => {
  const [job, once] = [jobOf(), setup.once()]
  await doubtful(job)
  const kind = resumed(once)
  expect(await once.admin.resolve({ ...job, wholeOperation: true }, found({ receipt: CARD }), ACT)).toBe('resolved')
  expect(await leaks(setup.admin)).toEqual([])
  expect(await kind.run(job)).toMatchObject({ value: { receipt: CARD } })
})

test('T4: the outcome that a person gives to an encrypted route is encrypted, or refused without the keys', async () => {
  const once = setup.once()
  const options = { mode: 'run' as const, scope: () => 'acme', operation: 'POST /payments', encryption }
  const call = () => Promise.reject(new Error('no answer'))
  const route = idempotency(once, options, async (_request, { op }) =>
    Response.json(await op.effect('charge', { request: null, delivery: 'at-most-once', call })),
  )
  const send = (key: string) =>
    route(new Request('http://localhost/payments', { method: 'POST', headers: { 'idempotency-key': key } }))
  const whole = (key: string) => ({ scope: ['acme', 'POST /payments'], key, wholeOperation: true })
  await send('a')
  expect(await once.admin.resolve(whole('a'), found({ receipt: CARD }), ACT)).toBe('resolved')
  expect(await leaks(setup.admin)).toEqual([])
  expect(await (await send('a')).json()).toMatchObject({ code: 'RESULT_UNAVAILABLE' })

  await send('b')
  await expect(setup.once().admin.resolve(whole('b'), found(7), ACT)).rejects.toMatchObject({ code: 'SECRET_MISSING' })
})

test('T4: a process without the kind attaches no result, and the call stays listed until one with the kind does', async () => {
  const [job, once] = [jobOf(), setup.once()]
  const providerKey = await doubtful(job)
  const resolve = () => once.admin.resolve({ providerKey }, found({ receipt: CARD }), ACT)
  const hint: unknown = expect.stringContaining('Define its kind')
  await expect(resolve()).rejects.toMatchObject({ code: 'SECRET_MISSING', retryable: true, hint })
  expect(await leaks(setup.admin)).toEqual([])
  expect(await once.admin.unfinished()).toMatchObject([{ state: 'unknown' }])
  const kind = resumed(once, { ...encryption, refusePlain: true })
  expect(await resolve()).toBe('resolved')
  expect(await kind.run(job)).toMatchObject({ value: { receipt: CARD } })
})

test('a result that was attached as plain text is used, unless the kind has refusePlain', async () => {
  const [job, once] = [jobOf(), setup.once()]
  const providerKey = await doubtful(job)
  resumed(once)
  await once.admin.resolve({ providerKey }, found(null), ACT)
  // Release 0.6.0 stored this if it lacked the keys.
  await setup.admin.query(`update effectively_once.step set result = '{"receipt":7}', result_version = 1`)
  const refusing = resumed(setup.once(), { ...encryption, refusePlain: true })
  await expect(refusing.run(job)).rejects.toMatchObject({ code: 'STEP_CHANGED' })
  await setup.advance(600_000)
  expect(await resumed(setup.once()).run(job)).toMatchObject({ value: { receipt: 7 } })
})
