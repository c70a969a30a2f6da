/** Refusals and undo through `once.admin`, with the same answers on each store. */

import { describe, expect, onTestFinished, test } from 'vitest'
import { UNDO_MS } from '../../src/contracts/store/admin/repair.ts'
import { type ActNotice, createOnce, found, notApplied } from '../../src/index.ts'
import { DAY_MS } from '../../src/shared/time-units.ts'
import type { StoreHarness } from '../../tools/conformance/store/harness.ts'
import {
  deliveryOf,
  markOf,
  otherContent,
  quarantineOf,
  single,
  withInbox,
} from '../../tools/conformance/store/inbox-setup.ts'
import { invalid, LEASE_MS, present, rowOf, withOutbox } from '../../tools/conformance/store/outbox-setup.ts'
import { memoryHarness } from '../support/harnesses/memory.ts'
import { postgresHarness } from '../support/harnesses/postgres.ts'
import { sized } from '../support/sized.ts'
import { ANN, unknownOrder } from './orders.ts'

const HARNESSES = await sized(inQuickRun, onMongo)()

async function inQuickRun(): Promise<[string, StoreHarness][]> {
  return [
    ['memory', memoryHarness],
    ['postgres', postgresHarness({})],
  ]
}

/** The quick run does not load the driver. */
async function onMongo(): Promise<[string, StoreHarness][]> {
  const { sharedMongo, sharedShards } = await import('../support/mongodb.ts')
  const { mongoHarness } = await import('../support/harnesses/mongodb.ts')
  if (sharedMongo === undefined) return await inQuickRun()
  return Object.entries({
    MongoDB: mongoHarness(sharedMongo),
    ...sized({}, {}, { 'MongoDB behind mongos': mongoHarness(sharedShards) }),
  })
}

describe.each(HARNESSES)('%s', (_name, harness) => {
  async function open(hasRepairs = true) {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    const [warnings, notices]: [string[], string[]] = [[], []]
    const store = hasRepairs ? opened.store : { ...opened.store, repairs: undefined }
    const once = createOnce({
      store,
      onEvent: ({ code, message }) => /act-refused|unaccounted/.test(code) && warnings.push(message),
    })
    const heard = { ...ANN, onNotice: ({ message }: ActNotice) => notices.push(message) }
    return { opened, once, admin: once.admin, warnings, notices, heard }
  }

  test.each([true, false])(
    'I11: acts that would achieve nothing are refused with a warning (repairs: %s)',
    async (has) => {
      const { opened, once, admin, warnings } = await open(has)
      const { id } = await unknownOrder(once)
      expect(await admin.resolve({ id }, found('ch_1'), ANN)).toBe('openCall')
      expect(await admin.redrive({ id }, ANN)).toBe('needsRetry')
      const job = { scope: 'mails', key: 'mail-1' }
      await once.define('mail', { handler: () => null }).start({ ...job, payload: null })
      expect(await admin.redrive(job, ANN)).toBe('alreadyDue')
      expect(warnings).toEqual([
        expect.stringContaining('Did you mean --effect charge?'),
        expect.stringMatching(/only a retry of the request.*effectively-once finish/),
        expect.stringContaining('Check that a worker runs'),
      ])
      expect(await opened.audited()).toEqual([])
    },
  )

  test('I1, I16: a resolved operation can be undone until a caller gets its outcome', async () => {
    const { opened, once, admin, heard, notices } = await open()
    const { id, retry, whole, call } = await unknownOrder(once)
    expect(await admin.resolve(whole, found('wrong'), heard)).toBe('resolved')
    expect(notices[0]).toContain(`undo resolve ${id} --actor`)
    expect(await admin.unfinished()).toEqual([])
    // The operator's own attempts to correct it do not make it final.
    expect(await admin.resolve(whole, found('right'), heard)).toBe('decided')
    expect(await admin.resolve(call, found('right'), heard)).toBe('decided')
    expect(await admin.redrive({ id }, heard)).toBe('notFound')
    expect(await admin.show({ id })).toMatchObject({ state: 'succeeded' })
    expect(await admin.finish({ id }, { job: 'order' }, ANN)).toEqual({ answer: 'decided' })
    expect(await admin.undo({ resolve: { id } }, ANN)).toBe('undone')
    expect(await admin.undo({ resolve: { id } }, ANN)).toBe('notFound')
    expect((await opened.audited()).at(-1)).toEqual({ act: 'operation.resolve.undo', subject: id, ...ANN })
    expect(await admin.unfinished()).toMatchObject([{ id, state: 'unknown' }])
    await admin.resolve(whole, found('right'), ANN)
    expect(await retry()).toMatchObject({ value: 'right' })
    expect(await admin.undo({ resolve: { id } }, ANN)).toBe('outcomeRead')
    expect(await retry()).toMatchObject({ value: 'right' })
  })

  test('I16: a finish can be undone until a worker takes it, and then the act before it', async () => {
    const { once, admin } = await open()
    const { id, call } = await unknownOrder(once)
    const before = await admin.unfinished()
    await admin.resolve(call, found('wrong'), ANN)
    await admin.finish({ id }, { job: 'typo', payload: 1 }, ANN)
    await admin.finish({ id }, { job: 'other', payload: 2 }, ANN)
    expect(await admin.undo({ resolve: call }, ANN)).toBe('changed')
    expect(await admin.undo({ finish: { id } }, ANN)).toBe('undone')
    expect(await admin.show({ id })).toMatchObject({ unfinished: { kind: 'finish:typo', dueInMs: 0 } })
    expect(await admin.undo({ finish: { id } }, ANN)).toBe('undone')
    expect(await admin.undo({ resolve: call }, ANN)).toBe('undone')
    expect(await admin.unfinished()).toMatchObject([
      { state: 'unknown', kind: null, dueInMs: null, key: before[0]?.key },
    ])
    expect(await admin.finish({ id }, { job: 'order' }, ANN)).toEqual({ answer: 'payloadMissing' })

    await admin.finish({ id }, { job: 'order', payload: null }, ANN)
    const worker = once.worker({ kinds: [once.define('order', { handler: () => null })] })
    await worker.start()
    await worker.drain()
    await worker.stop()
    expect(await admin.undo({ finish: { id } }, ANN)).toBe('attempted')
  })

  test('I16: after an undone finish, a proof that came in between leaves the request to its caller', async () => {
    const { once, admin } = await open()
    const { id, call, retry, providerKey } = await unknownOrder(once)
    await admin.resolve(call, found('ch_1'), ANN)
    await admin.finish({ id }, { job: 'typo', payload: null }, ANN)
    expect(await admin.resolve({ providerKey }, found('ch_1'), { actor: 'stripe', reason: 'evt_1' })).toBe('decided')
    expect(await admin.undo({ finish: { id } }, ANN)).toBe('undone')
    expect(await admin.undo({ resolve: call }, ANN)).toBe('undone')
    expect(await admin.unfinished()).toMatchObject([{ state: 'processing', kind: null, dueInMs: null }])
    expect(await retry()).toMatchObject({ value: 'ch_1' })
  })

  test('I16: a resolved call can be undone until the operation runs again', async () => {
    const { once, admin } = await open()
    const { retry, call, providerKey } = await unknownOrder(once)
    await admin.resolve(call, notApplied(), { ...ANN, againstEvidence: true })
    expect(await admin.undo({ resolve: { providerKey } }, ANN)).toBe('undone')
    expect(await admin.unfinished()).toMatchObject([{ state: 'unknown', unknownEffects: [{ providerKey }] }])
    await admin.resolve(call, found('ch_1'), ANN)
    expect(await retry()).toMatchObject({ value: 'ch_1' })
    expect(await admin.undo({ resolve: call }, ANN)).toBe('attempted')
  })

  test('I16: a proof that reached a working owner cannot be undone', async () => {
    const { once, admin } = await open()
    const answers: string[] = []
    const call = async (_request: null, { idempotencyKey: providerKey }: { readonly idempotencyKey: string }) => {
      answers.push(
        await admin.resolve({ providerKey }, found(1), ANN),
        await admin.undo({ resolve: { providerKey } }, ANN),
      )
      return 1
    }
    await once.run({ scope: 'orders', key: 'k', payload: null }, (op) =>
      op.effect('charge', { request: null, delivery: 'keyed', call }),
    )
    expect(answers).toEqual(['resolved', 'attempted'])
  })

  test('I11: undo never brings back a denial that a webhook has refuted', async () => {
    const { once, admin } = await open()
    const { retry, call, providerKey } = await unknownOrder(once)
    await admin.resolve(call, notApplied(), { ...ANN, againstEvidence: true })
    await admin.resolve({ providerKey }, found('ch_1'), { actor: 'provider', reason: 'evt_1' })
    expect(await admin.undo({ resolve: call }, ANN)).toBe('changed')
    expect(await retry()).toMatchObject({ value: 'ch_1' })
  })

  test('I11: a charge after a denied operation is listed, and is listed again if its account is undone', async () => {
    const { once, admin, warnings } = await open()
    const { whole, providerKey } = await unknownOrder(once)
    await admin.resolve(whole, notApplied(), ANN)
    expect(await admin.resolve({ providerKey }, found('ch_1'), ANN)).toBe('unaccounted')
    expect(warnings).toEqual([expect.stringContaining('second charge')])
    expect(await admin.undo({ resolve: whole }, ANN)).toBe('callListed')
    expect(await admin.accountFor({ providerKey }, ANN)).toBe('accounted')
    expect(await admin.undo({ account: { providerKey } }, ANN)).toBe('undone')
    expect(await admin.unaccounted()).toMatchObject([{ providerKey }])
  })

  test('I16: redrive lets the caller retry a parked request, and acts are undone newest first', async () => {
    const { once, admin, heard, notices } = await open()
    const order = { scope: 'orders', key: 'k' }
    await expect(
      once.run({ ...order, payload: null }, () => Promise.reject(new Error('no')), { failuresMax: 1 }),
    ).rejects.toThrow('no')
    expect(await admin.redrive(order, heard)).toBe('redriven')
    expect(notices[0]).toContain('nothing runs until the caller retries')
    await admin.resolve(order, notApplied(), ANN)
    expect(await admin.undo({ redrive: order }, ANN)).toBe('changed')
    expect(await admin.undo({ resolve: order }, ANN)).toBe('undone')
    expect(await admin.undo({ redrive: order }, ANN)).toBe('undone')
    expect(await admin.unfinished()).toMatchObject([{ state: 'parked', failures: 1 }])
  })

  test('I16: a job whose resolve was undone is due with its payload', async () => {
    const { opened, once, admin } = await open()
    const job = { scope: 'mails', key: 'mail-1' }
    await once.define('mail', { handler: () => null }).start({ ...job, payload: 'to ann' })
    const claim = async () =>
      (await opened.store.jobs.claimDue([{ kind: 'mail', version: 1, leaseMs: LEASE_MS, claimsMax: 3 }], 1)).claimed
    await admin.resolve(job, notApplied(), ANN)
    expect(await claim()).toEqual([])
    await admin.undo({ resolve: job }, ANN)
    expect(single(await claim()).payload).toContain('to ann')
  })

  test('I13: an outcome that is final or a day old cannot be undone, and expires like any other', async () => {
    const { opened, once, admin } = await open()
    const [old, final] = [await unknownOrder(once, 'old'), await unknownOrder(once, 'final')]
    await admin.resolve(old.whole, found(1), ANN)
    await admin.resolve({ ...final.whole, final: true }, found(1), ANN)
    expect(await admin.undo({ resolve: final.whole }, ANN)).toBe('notFound')
    await opened.advance(UNDO_MS + 1)
    expect(await admin.undo({ resolve: old.whole }, ANN)).toBe('notFound')
    await admin.purge()
    await opened.advance(30 * DAY_MS)
    expect(await admin.purge()).toMatchObject({ records: 2 })
  })

  test('T4: the request of a resolved call is removed when the act can no longer be undone', async () => {
    const { opened, once, admin } = await open()
    const call = await unknownOrder(once, 'call')
    const whole = await unknownOrder(once, 'whole')
    const final = await unknownOrder(once, 'final')
    const unsent = await unknownOrder(once, 'unsent')
    const kept = async () => {
      const steps = await Promise.all([call, whole, final, unsent].map(({ id }) => opened.store.jobs.steps(id)))
      return steps.flat().flatMap(({ effect }) => JSON.parse(present(effect).request) ?? [])
    }
    await admin.resolve(call.call, found(1), ANN)
    await admin.resolve(whole.whole, found(1), ANN)
    await admin.resolve({ ...final.whole, final: true }, found(1), ANN)
    await admin.resolve(unsent.call, notApplied(), { ...ANN, againstEvidence: true })
    await admin.purge()
    expect(await kept()).toEqual(['call', 'whole', 'unsent'])
    await opened.advance(UNDO_MS + 1)
    await admin.purge()
    expect(await kept()).toEqual(['unsent'])
    expect(await call.retry()).toMatchObject({ value: 1 })
  })

  test('I16: acts on an event can be undone until a relay builds on them', () =>
    withOutbox(harness, async ({ opened, outbox, commit, own, due }) => {
      const { admin } = createOnce({ store: opened.store, quiet: true })
      const rows = await commit([rowOf('k', { payload: '"é\\u0000"' }), rowOf('k')])
      const [{ id, seq, payload }, follower] = [present(rows[0]), present(rows[1])]
      let lease = await own()
      await outbox.quarantine(lease, LEASE_MS, [invalid(seq, true)])
      await outbox.parkBehind(lease, LEASE_MS, [follower.seq])
      await outbox.release(lease)
      const before = await admin.quarantined()
      expect(await admin.redriveMessages({ outbox: [follower.id] }, ANN)).toMatchObject([{ answer: 'behind' }])
      await admin.discardMessages({ outbox: [id] }, ANN)
      expect(await admin.undo({ discard: { outbox: id } }, ANN)).toBe('undone')
      await admin.redriveMessages({ outbox: [id] }, ANN)
      expect(await admin.undo({ redrive: { outbox: id } }, ANN)).toBe('undone')
      expect([await admin.quarantined(), await due()]).toEqual([before, []])
      await admin.redriveMessages({ outbox: [id] }, ANN)
      lease = await own()
      expect(await due()).toMatchObject([{ id, payload }])
      expect(await admin.undo({ redrive: { outbox: id } }, ANN)).toBe('relayed')
      await outbox.quarantine(lease, LEASE_MS, [invalid(seq, true)])
      await admin.discardMessages({ outbox: [id] }, ANN)
      await outbox.stoppedKeys(lease, LEASE_MS)
      expect(await admin.undo({ discard: { outbox: id } }, ANN)).toBe('overtaken')
    }))

  test('I16: a discarded event is not restored after a relay may have continued its key', () =>
    withOutbox(harness, async ({ opened, outbox, commit, own }) => {
      const { admin } = createOnce({ store: opened.store })
      const rows = await commit([rowOf('a'), rowOf('b'), rowOf('c')])
      const lease = await own()
      await outbox.quarantine(
        lease,
        LEASE_MS,
        rows.map(({ seq }, at) => invalid(seq, at < 2)),
      )
      await outbox.release(lease)
      await admin.discardMessages({ outbox: rows.map(({ id }) => id) }, ANN)
      const undo = (at: number) => admin.undo({ discard: { outbox: present(rows[at]).id } }, ANN)
      expect(await undo(0)).toBe('undone')
      await own()
      expect([await undo(1), await undo(2)]).toEqual(['overtaken', 'undone'])
    }))

  test('I1: a resolved operation keeps the retention of its caller, and a final one cannot be undone', async () => {
    const { opened, once, admin } = await open()
    const order = { scope: 'orders', key: 'k' }
    const retry = () =>
      once.run({ ...order, payload: null }, () => Promise.reject(new Error('ran')), { retentionMs: 90 * DAY_MS })
    await expect(retry()).rejects.toThrow('ran')
    await admin.resolve({ ...order, final: true }, found('paid'), ANN)
    expect(await admin.undo({ resolve: order }, ANN)).toBe('notFound')
    await opened.advance(60 * DAY_MS)
    expect(await retry()).toMatchObject({ value: 'paid' })
  })

  test('SC52: undo does not bring back a job after a newer one of its key has run', async () => {
    const { once, admin } = await open()
    const job = { scope: 'prices', key: 'k' }
    const kind = once.define('price', { handler: (_op, price: number) => price })
    await kind.start({ ...job, payload: 1 }, { whenExists: 'latest' })
    await admin.resolve(job, notApplied(), ANN)
    await kind.start({ ...job, payload: 2 }, { whenExists: 'latest' })
    const worker = once.worker({ kinds: [kind] })
    await worker.start()
    await worker.drain()
    await worker.stop()
    expect(await admin.undo({ resolve: job }, ANN)).toBe('outcomeRead')
  })

  test('I16: acts on a delivery can be undone until its consumer takes it', () =>
    withInbox(harness, async ({ opened, inbox, claimDue, apply }) => {
      const { admin } = createOnce({ store: opened.store })
      const mark = markOf()
      await inbox.quarantine([quarantineOf(markOf()), quarantineOf(mark)])
      const [id = '', other = ''] = (await admin.quarantined()).inbox.map((entry) => entry.id)
      await admin.discardMessages({ inbox: [id, other] }, ANN)
      await apply([{ mark }])
      expect(await admin.undo({ discard: { inbox: other } }, ANN)).toBe('consumed')
      expect(await admin.undo({ discard: { inbox: id } }, ANN)).toBe('undone')
      await admin.redriveMessages({ inbox: [id] }, ANN)
      expect(await admin.undo({ redrive: { inbox: id } }, ANN)).toBe('undone')
      expect(await claimDue()).toEqual([])
      await admin.redriveMessages({ inbox: [id] }, ANN)
      expect(single(await claimDue()).delivery).toEqual(deliveryOf())
      expect(await admin.undo({ redrive: { inbox: id } }, ANN)).toBe('consumed')
    }))

  test('B81: a delivery that its mark would stop is not redriven, and is not restored without its mark', () =>
    withInbox(harness, async ({ opened, inbox, apply }) => {
      const { admin } = createOnce({ store: opened.store, quiet: true })
      const [changed, old] = [markOf(), markOf()]
      await apply([{ mark: changed }, { mark: old }])
      await opened.advance(20 * DAY_MS)
      await inbox.quarantine([quarantineOf(otherContent(changed)), quarantineOf(old)])
      const ids = (await admin.quarantined()).inbox.map(({ id }) => id)
      const redrive = async (override: boolean) =>
        (await admin.redriveMessages({ inbox: ids, override }, ANN)).map(({ answer }) => answer)
      expect(await redrive(false)).toEqual(['mismatch', 'needsOverride'])
      expect(await redrive(true)).toEqual(['mismatch', 'redriven'])
      await admin.discardMessages({ inbox: ids }, ANN)
      await admin.purge()
      expect(await admin.undo({ discard: { inbox: present(ids[0]) } }, ANN)).toBe('forgotten')
    }))

  test('I13: the copy of a discarded message is removed by `final`, or by purge after a day', async () => {
    const { opened, admin } = await open()
    await opened.store.inbox.quarantine([1, 2, 3].map(() => quarantineOf(markOf())))
    const [now = '', later = '', purged = ''] = (await admin.quarantined()).inbox.map(({ id }) => id)
    const erase = async (id: string) => single(await admin.discardMessages({ inbox: [id], final: true }, ANN)).answer
    await admin.discardMessages({ inbox: [later, purged] }, ANN)
    await admin.purge()
    expect([await erase(now), await erase(later)]).toEqual(['discarded', 'discarded'])
    expect(await admin.undo({ discard: { inbox: now } }, ANN)).toBe('notFound')
    await opened.advance(UNDO_MS + 1)
    await admin.purge()
    expect([await erase(later), await erase(purged)]).toEqual(['notFound', 'notFound'])
  })
})
