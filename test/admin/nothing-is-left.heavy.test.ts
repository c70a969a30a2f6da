/**
 * Two customers go through the same random features (./features.ts), and one is erased. An operator takes each step that the report
 * names until it says `complete`. Then no column holds that customer's marker, and a retry does not run.
 *
 * With encryption each customer's process writes with a key whose id is the marker. Every encrypted value has that id in its head, so
 * the same search finds it.
 */

import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { hashOf } from '../../src/domain/stored/call-hashes.ts'
import { type EraseReference, found, isOnceError, type NotErased, notApplied } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { type Cell, cellsWith, memoryCellsWith, mongoCellsWith } from '../support/dump.ts'
import { eventually } from '../support/eventually.ts'
import { holdClock } from '../support/held-clock.ts'
import { keyOf } from '../support/scenes/card.ts'
import { ACT, useShop } from '../support/scenes/encrypted-shop.ts'
import { fc } from '../support/seeded-fast-check.ts'
import { caseCount, firstInCi, sized } from '../support/sized.ts'
import { advance, empty } from '../support/tables.ts'
import { Customer } from './customer.ts'
import { ENCODINGS, FEATURES, JOB_CONTROLS, keyFor, type Stored, WAITS } from './features.ts'

const HOUR_MS = 3_600_000
const VACUUM_EVERY = 20
const ROUNDS_MAX = 6
/** Enough for a worker to begin prefetching. */
const SHORT_JOBS = 25

const cases = fc.record({
  features: fc.uniqueArray(fc.noBias(fc.constantFrom(...Object.keys(FEATURES))), {
    minLength: 1,
    maxLength: 9,
    size: 'max',
  }),
  isInMemory: fc.boolean(),
  isEncrypted: fc.boolean(),
  hasSecrets: fc.boolean(),
  history: fc.boolean(),
  /** The erasure comes before relay, consumer and workers have run. */
  isEarly: fc.boolean(),
  byKey: fc.boolean(),
  match: fc.noBias(fc.constantFrom('header', 'field', 'orderingKey', 'messageId')),
  /** The operator corrects the cause and redrives, instead of ending the work. */
  redrives: fc.boolean(),
  batchRows: fc.constantFrom(1_000, 7),
  /** The operator cancels unfinished work, and only ends what no worker then finishes. */
  cancels: fc.boolean(),
})
type Case = typeof cases extends fc.Arbitrary<infer Drawn> ? Drawn : never

interface Place {
  readonly store: Store<unknown>
  cellsWith(marker: string): Promise<Cell[]>
  advance(ms: number): Promise<void>
}

const shop = useShop()
/** Each case has markers of its own. */
let count = 0

test('T7: after a complete erasure nothing is left, the other customer has everything, and no retry runs', async () => {
  await checkAll(placeOf, caseCount(6, 6, 300))
}, 1_200_000)

test('T7: the steps for an unmatched job with a listed call lead to its removal', async () => {
  const features = ['parked job of a listener', 'waiting job']
  const drawn: Case = {
    ...CONTROLS,
    features,
    match: 'field',
    isEncrypted: false,
    hasSecrets: false,
    redrives: false,
    cancels: false,
  }
  await check(drawn, await placeOf(drawn), () => {})
})

const CONTROLS: Case = {
  features: Object.keys(JOB_CONTROLS),
  isInMemory: false,
  isEncrypted: true,
  hasSecrets: true,
  history: false,
  isEarly: false,
  byKey: false,
  match: 'header',
  redrives: false,
  batchRows: 1_000,
  cancels: true,
}

test.for(firstInCi(1, [{}, { isEncrypted: false }, { cancels: false, redrives: true }]))(
  'T7: nothing is left of cancels, compensations, startMany and sleeping rows: %j',
  async (more) => {
    const drawn = { ...CONTROLS, ...more }
    const query = `select
      exists (select from effectively_once.inbox_waiting where consumer like '%ann' and due_at <= 'epoch') as sleeps,
      exists (select from effectively_once.operation where kind_version < 0 and state = 'rejected') as cancelled,
      exists (select from effectively_once.operation job join effectively_once.step on operation_id = job.id
        where job.state = 'parked' and name = '#rejected') as compensates`
    let before: unknown
    await check(drawn, await placeOf(drawn), async () => {
      before = (await shop.pool.query(query)).rows
    })
    expect(before).toEqual([{ sleeps: true, cancelled: true, compensates: true }])
  },
)

test('T7: a cancelled run can be ended and erased although a proof of its call is unchecked', async () => {
  const drawn = { ...CONTROLS, features: ['proof that waits for its check', 'compensated job'] }
  await check(drawn, await placeOf(drawn), () => {})
})

test.for(firstInCi(1, [true, false]))(
  'T7: nothing is left of checked proofs, facts and repeats (encrypted: %s)',
  async (isEncrypted) => {
    const features = Object.keys(FEATURES).filter((name) => /^proof |repeats|filter/.test(name))
    const drawn = { ...CONTROLS, features, isEncrypted, cancels: false }
    await check(drawn, await placeOf(drawn), () => {})
  },
)

test.for(firstInCi(1, [{}, { isEncrypted: false }, { isEncrypted: false, redrives: true }]))(
  'T7: nothing is left of compressed requests, other charsets and exact integers: %j',
  async (more) => {
    const drawn = { ...CONTROLS, features: Object.keys(ENCODINGS), cancels: false, ...more }
    const query = `select
      (select count(*)::int from effectively_once.operation where scope like '%"ann"%POST /pay%') as requests,
      (select count(*)::int from effectively_once.operation where scope like '%"ann"%' and state = 'parked') as parked`
    let before: unknown
    await check(drawn, await placeOf(drawn), async () => {
      before = (await shop.pool.query(query)).rows
    })
    expect(before).toEqual([{ requests: 2, parked: 2 }])
  },
)

test.for(firstInCi(2, [{ isInMemory: true }, {}, { isEncrypted: false, cancels: false, redrives: true }]))(
  'T7: nothing is left of waits, signals, batches, children and paused work: %j',
  async (more) => {
    const drawn = { ...CONTROLS, features: Object.keys(WAITS), ...more }
    const onSeen = vi.fn()
    await check(drawn, await placeOf(drawn), onSeen)
    expect(onSeen).toHaveBeenCalled()
  },
)

if (sized(false, true)) {
  test.for([
    { isEncrypted: false, isStalled: false },
    { isEncrypted: true, isStalled: false },
    { isEncrypted: false, isStalled: true },
    { isEncrypted: true, isStalled: true },
  ])(
    'T7: a worker that holds the payload of an erased job stores none of it: %j',
    async ({ isEncrypted, isStalled }) => {
      const clock = holdClock()
      count += 1
      const card = `card-of-ann-${count}-end`
      const place = await placeOf(CONTROLS)
      const encryption = isEncrypted ? { current: card, keys: { [card]: keyOf(1) } } : undefined
      const ann = new Customer('ann', card, { store: place.store, encryption, hasSecrets: true })
      const { admin } = ann.once
      const { worker, held, unblock } = await holdingPrefetched(ann, place)
      const erasing = () => admin.erase({ scope: ann.scope }, ACT)

      expect((await erasing()).left).toMatchObject([{ id: held, reason: 'processing' }])
      expect(await place.cellsWith(card)).not.toEqual([])
      // A stalled worker does not give the job back, and starts it after the erasure.
      if (!isStalled) clock.advance(1_000)
      expect(await admin.cancel({ id: held }, ACT)).toBe('cancelled')
      expect(await erasing()).toMatchObject({ complete: true })
      unblock()
      await worker.drain()
      // The other jobs are encrypted with the key whose id is the marker.
      await admin.erase({ scope: 'others' }, ACT)
      expect({ runs: ann.runs, kept: await place.cellsWith(card) }).toEqual({ runs: 0, kept: [] })
    },
  )

  test.for(firstInCi(1, ['3', '4'] as const))(
    'T7: nothing is left after an erasure through postgres.js %s, with transforms and own types',
    { timeout: 1_200_000 },
    async (major) => {
      const { DRIVERS, unusual } = await import('../support/postgres-js.ts')
      const { postgresJs } = await import('../../src/adapters/stores/postgres-js/index.ts')
      const sql = DRIVERS[major](shop.url, unusual(DRIVERS[major]))
      onTestFinished(() => sql.end())
      const open = async (drawn: Case) => ({
        ...(await placeOf({ ...drawn, isInMemory: false })),
        store: postgresJs(sql),
      })
      await checkAll(open, caseCount(0, 2, 100))
    },
  )
}

// Only the release run loads the driver.
const mongo = sized(false, false, true) ? await import('../support/mongodb.ts') : undefined

if (mongo?.sharedMongo !== undefined) {
  test.for([
    ['a replica set', mongo.sharedMongo, 150],
    ['two shards', mongo.sharedShards, 50],
  ] as const)(
    'T7: nothing is left in any collection of MongoDB, on %s',
    { timeout: 1_200_000 },
    async ([, url, runs]) => {
      const { db } = await mongo.freshDatabase(url)
      const { mongodb } = await import('../../src/adapters/stores/mongodb/index.ts')
      await checkAll(
        async () => {
          for (const name of await mongo.ownCollections(db)) await db.collection(name).deleteMany({})
          return {
            store: mongodb(db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>,
            cellsWith: (marker) => mongoCellsWith(db, marker),
            advance: (ms) => mongo.advance(db, ms),
          }
        },
        caseCount(0, 0, runs),
      )
    },
  )
}

async function checkAll(open: (drawn: Case) => Promise<Place>, numRuns: number): Promise<void> {
  // A few features, such as an expired key, keep nothing.
  let seen = 0
  const one = async (drawn: Case) => check(drawn, await open(drawn), () => (seen += 1))
  await fc.assert(fc.property(cases, one), { numRuns })
  expect(seen / numRuns, 'the search sees the marker').toBeGreaterThan(0.8)
}

/** A worker whose only slot is blocked by a job of others, and which has prefetched a job of the customer. */
async function holdingPrefetched({ once, kinds, scope, data }: Customer, { store: { jobs } }: Place) {
  const claims = vi.spyOn(jobs, 'claimDue')
  let unblock: (() => void) | undefined
  const other = once.define('other', {
    leaseMs: 600_000,
    async handler(_op, blocks: boolean) {
      if (blocks) await new Promise<void>((resolve) => (unblock = resolve))
    },
  })
  for (let index = 0; index <= SHORT_JOBS; index++) {
    await other.start({ scope: 'others', key: `key-${index}`, payload: index === SHORT_JOBS })
  }
  await kinds.pay.start({ scope, key: 'held', payload: data })
  const worker = once.worker({ kinds: [other, kinds.pay], concurrency: 1, stopTimeoutMs: 0 })
  onTestFinished(() => worker.stop())
  await worker.start()
  await eventually('the slot is held', () => unblock !== undefined)
  const prefetched = claims.mock.settledResults.flatMap(
    ({ type, value }) => (type === 'fulfilled' && value.prefetched) || [],
  )
  const held = prefetched.find(({ kind }) => kind === 'pay')?.id
  expect(held, 'the job is prefetched').toBeDefined()
  return { worker, held: held as string, unblock: unblock as () => void }
}

/** @param onSeen - Called if the search finds the marker before the erasure. */
async function check(drawn: Case, place: Place, onSeen: () => unknown): Promise<void> {
  count += 1
  // A marker is also the id of a key. The id of its derived secret stays after an erasure, and has only its first 19 characters.
  const cards = { ann: `card-number-of-ann-${count}-end`, bob: `card-number-of-bob-${count}-end` }
  const keys = { [cards.ann]: keyOf(1), [cards.bob]: keyOf(2) }
  const [ann, bob] = Object.entries(cards).map(([id, current]) => {
    const encryption = drawn.isEncrypted ? { current, keys } : undefined
    return new Customer(id, current, { ...drawn, store: place.store, encryption })
  }) as [Customer, Customer]

  await store(bob, drawn.features, false)
  // Otherwise Ann's parts would work on Bob's messages and jobs, with her key.
  await bob.pump()
  const stored = await store(ann, drawn.features, drawn.isEarly)
  if ((await place.cellsWith(cards.ann)).length > 0) await onSeen()

  const references = referencesTo(ann, stored, drawn)
  let hasExpired = false
  for (let round = 1; ; round++) {
    const left = await eraseWithout(bob, place, () => erase(ann, references, drawn))
    if (left.length === 0) break
    expect(round, `the steps lead nowhere: ${JSON.stringify(left)}`).toBeLessThan(ROUNDS_MAX)
    hasExpired = (await follow(ann, left, place, drawn)) || hasExpired
  }
  // The marker is also the reference of her calls, which is stored as a hash too.
  const hash = String(hashOf(cards.ann, drawn.isEncrypted ? keyOf(1) : undefined))
  expect(await place.cellsWith(hash), 'hashes of references').toEqual([])
  expect((await ann.once.admin.find(cards.ann)).hits).toEqual([])
  const kept = async () => (await place.cellsWith(cards.ann)).map(({ column }) => column)
  expect(await kept(), 'left after a complete erasure').toEqual([])
  if (hasExpired) return

  const { runs } = ann
  for (const { retry } of stored) await retry?.().catch(refusedForGood)
  expect({ runs: ann.runs, kept: await kept() }, 'after the retries').toEqual({ runs, kept: [] })
}

async function placeOf({ isInMemory }: Case): Promise<Place> {
  if (isInMemory) {
    const store = memory()
    return {
      store,
      cellsWith: (marker) => memoryCellsWith(store, marker),
      advance: async (ms) => store.database.advance(ms),
    }
  }
  const { pool } = shop
  await empty(pool)
  // Each search reads all tables, so the entries and dead rows of earlier cases would make the run quadratic.
  await pool.query(`alter table effectively_once.audit disable trigger audit_keep; delete from effectively_once.audit;
    alter table effectively_once.audit enable always trigger audit_keep`)
  if (count % VACUUM_EVERY === VACUUM_EVERY - 1) await pool.query('vacuum')
  return { store: postgres(pool), cellsWith: (marker) => cellsWith(pool, marker), advance: (ms) => advance(pool, ms) }
}

async function store(customer: Customer, features: readonly string[], isEarly: boolean) {
  const stored: (Stored & { readonly key: string })[] = []
  for (const [index, name] of features.entries()) {
    const key = keyFor(name, index)
    stored.push({ ...(await FEATURES[name]?.(customer, key)), key })
  }
  if (isEarly) return stored
  await customer.pump()
  for (const { later } of stored) await later?.()
  return stored
}

function referencesTo(
  { id, scope, messageIds }: Customer,
  stored: readonly (Stored & { readonly key: string })[],
  { match, byKey }: Case,
): EraseReference[] {
  const messages = {
    header: { header: 'Customer', value: id },
    field: { field: 'customer', value: id },
    orderingKey: { orderingKey: id },
    messageId: ['none', ...messageIds].map((messageId) => ({ messageId })),
  }[match]
  if (!byKey || stored.some(({ hasNoKey }) => hasNoKey)) return [{ scope, messages }]
  return [...stored.map((one) => ({ scope: one.scope ?? scope, key: one.key })), { messages }]
}

async function erase({ once }: Customer, references: readonly EraseReference[], { batchRows }: Case) {
  const left: NotErased[] = []
  for (const reference of references) {
    const report = await once.admin.erase(reference, { ...ACT, batchRows })
    expect(report.complete).toBe(report.left.length === 0)
    left.push(...report.left)
  }
  return left
}

/** Checks that each value of the other customer stays, apart from the former states of redrives that nothing can read any more. */
async function eraseWithout<T>(other: Customer, place: Place, erasing: () => Promise<T>): Promise<T> {
  const isRedrive = ({ column, value }: Cell) => column === 'undo.former' && !/"(body|payload|job)":(?!"")/.test(value)
  const cells = async () => (await place.cellsWith(other.data.card)).filter((cell) => !isRedrive(cell))
  const before = await cells()
  const result = await erasing()
  expect(await cells(), "the other customer's data").toEqual(before)
  return result
}

/** Takes the next step of each entry. Returns whether it has waited for the end of the retention. */
async function follow(customer: Customer, left: readonly NotErased[], place: Place, { redrives, cancels }: Case) {
  const { admin } = customer.once
  const end = async (id: string) => {
    // A call stays open while a person's proof waits for its check.
    if ((await admin.resolve({ id, final: true }, notApplied(), ACT)) !== 'openCall') return
    const whole = { id, final: true, wholeOperation: true }
    // A cancelled operation cannot succeed any more, so the operator refunds by hand.
    if ((await admin.resolve(whole, found(customer.data), ACT)) === 'decided')
      await admin.resolve(whole, notApplied(), ACT)
  }
  const has = (...reasons: NotErased['reason'][]) => left.some(({ reason }) => reasons.includes(reason))
  customer.isMended = redrives || cancels || has('waiting')
  for (const { of, id, reason } of left) {
    const messages = of === 'outbox' ? { outbox: [id] } : { inbox: [id] }
    if (reason === 'position') await admin.erase({ id }, ACT)
    if (reason === 'unknown') {
      for (const { effect } of (await admin.evidence({ id }))?.calls ?? [])
        await admin.resolve({ id, effect }, found(customer.data), ACT)
    }
    if (cancels && (reason === 'parked' || reason === 'processing')) await admin.cancel({ id }, ACT)
    else if (reason === 'parked') await (redrives ? admin.redrive({ id }, ACT) : end(id))
    if (reason === 'quarantined') {
      await admin[redrives && of === 'inbox' ? 'redriveMessages' : 'discardMessages'](messages, ACT)
    }
    const calls = reason === 'unaccounted' || reason === 'unmatched' ? await admin.unaccounted() : []
    for (const call of calls) if (call.id === id) await admin.accountFor(call, ACT)
  }
  if (has('waiting')) await place.advance(HOUR_MS)
  if (has('processing', 'unpublished', 'waiting') || (cancels && has('parked'))) await customer.pump()
  for (const { id, reason } of left) if (reason === 'processing') await end(id)
  const waitsForExpiry = left.every(({ reason }) => reason === 'unmatched')
  if (waitsForExpiry || has('provisional')) {
    await place.advance((waitsForExpiry ? 40 * 24 : 25) * HOUR_MS)
    await admin.purge({ restMs: 0 })
  }
  return waitsForExpiry
}

function refusedForGood(error: unknown): void {
  if (!isOnceError(error) || !['ERASED', 'NOT_APPLIED'].includes(error.code)) throw error
}
