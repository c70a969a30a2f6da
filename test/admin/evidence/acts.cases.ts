/** An act keeps what it finds: the retention, a colleague's newer act, and the calls that took effect. */

import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { accountForCall } from '../../../src/domain/act/account.ts'
import { undoOnJob } from '../../../src/domain/act/undo.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, found, notApplied } from '../../../src/index.ts'
import { ACT, type Place, unknownOrder } from './evidence.cases.ts'

export const DAY_MS = 86_400_000
const CHECKED = { ...ACT, checkEvidence: true }

const fresh = () => ({ scope: 'shop', key: randomUUID(), payload: null })
type Job = ReturnType<typeof fresh>
const idOf = ({ scope, key }: Job) => ({ id: identify(scope, key).id })
const processOn = ({ store, options }: Place) => createOnce({ store, ...options, quiet: true })

export async function daysLeft({ store }: Place, id: string): Promise<number> {
  const record = (await store.operations.lookup(id)) ?? expect.unreachable()
  return 'retentionLeftMs' in record ? Math.round(Number(record.retentionLeftMs) / DAY_MS) : Number.NaN
}

/** Defines a kind that charges and then fails. The function runs one job; a number is the status of a failed call. */
function charging(place: Place): (answer: unknown) => Promise<{ id: string; effect: string }> {
  const kind = processOn(place).define(`pay-${randomUUID()}`, {
    async handler(op, answer: unknown) {
      const call = () => {
        if (typeof answer === 'number') throw Object.assign(new Error('failed'), { status: answer })
        return answer
      }
      await op.effect('pay', { request: null, delivery: 'at-most-once', patienceMs: 0, call })
      throw new Error('cannot be booked')
    },
  })
  return async (payload) => {
    const job = fresh()
    await kind.run({ ...job, payload }).catch(() => {})
    return { ...idOf(job), effect: 'pay' }
  }
}

export function actCases(open: () => Place): void {
  test.for([400, 2])('an operator who lacks the kind keeps its %i days, however the job was started', async (days) => {
    const place = open()
    const [app, { admin }] = [processOn(place), processOn(place)]
    const handler = () => Promise.reject(new Error('not yet'))
    const kind = app.define(`bill-${days}`, { retentionMs: days * DAY_MS, handler })
    const beforeDeploy = processOn(place).define(kind.name, { handler })
    const starts: ((job: Job) => Promise<unknown>)[] = [
      (job) => kind.start(job),
      (job) => kind.startMany([fresh(), fresh(), fresh(), job]),
      (job) => app.transaction(fresh(), () => kind.start(job)),
      (job) => kind.start(job, { whenExists: 'latest' }),
      (job) => beforeDeploy.start(job).then(() => kind.start(job, { whenExists: 'replace' })),
    ]
    for (const start of starts) {
      const [cancelled, resolved] = [fresh(), fresh()]
      for (const job of [cancelled, resolved]) await start(job)
      await admin.cancel(idOf(cancelled), ACT)
      await admin.resolve(idOf(resolved), found(1), ACT)
      expect([await daysLeft(place, idOf(cancelled).id), await daysLeft(place, idOf(resolved).id)]).toEqual([
        days,
        days,
      ])
    }
    const [ran, closure] = [fresh(), fresh()]
    await kind.run(ran).catch(() => {})
    await app
      .run(closure, (op) => op.transaction('hold', () => 1).then(handler), { retentionMs: days * DAY_MS })
      .catch(() => {})
    for (const job of [ran, closure]) await admin.resolve(idOf(job), notApplied(), ACT)
    expect([await daysLeft(place, idOf(ran).id), await daysLeft(place, idOf(closure).id)]).toEqual([
      days,
      Math.max(days, 30),
    ])
  })

  test('a cancel by key keeps the retention for a later run of that key', async () => {
    const place = open()
    const { admin } = processOn(place)
    const kind = processOn(place).define('sync', { retentionMs: 400 * DAY_MS, handler: () => null })
    const job = fresh()
    await kind.run(job)
    await kind.start(job, { whenExists: 'latest' })
    const run = (await admin.unfinished({ states: ['processing'] })).find((one) => one.kind === kind.name)
    expect(await admin.cancel({ scope: job.scope, key: job.key }, ACT)).toBe('cancelled')
    expect(await daysLeft(place, run?.id ?? '')).toBe(400)
  })

  test("a stale undo leaves a colleague's newer result, also in the store itself", async () => {
    const place = open()
    const order = await unknownOrder(place)
    const undo = (ifVersion?: string) => order.once.admin.undo({ resolve: order.charge }, { ...ACT, ifVersion })
    await order.resolve(found({ id: randomUUID() }))
    const { id, version = '' } = await order.shown()
    expect([await undo(version), await order.resolve(found({ id: order.chargeId }))]).toEqual(['undone', 'resolved'])
    expect(await undo(version)).toBe('changed')
    expect(await undoOnJob(place.store.jobs, 'effect.resolve', `${id}/charge`, { ...ACT, seen: { id, version } })).toBe(
      'busy',
    )
    expect(await order.pay()).toEqual({ id: order.chargeId })
  })

  test('a stale account leaves a call that was listed since, also in the store itself', async () => {
    const place = open()
    const { admin } = processOn(place)
    const { id } = await charging(place)(402)
    const { version = '', steps } = (await admin.show({ id })) ?? expect.unreachable()
    const providerKey = steps[0]?.providerKey ?? ''
    expect(await admin.resolve({ providerKey }, found(1), ACT)).toBe('unaccounted')
    expect(await admin.accountFor({ id }, { ...ACT, ifVersion: version })).toBe('changed')
    expect(await accountForCall(place.store.jobs, providerKey, { ...ACT, seen: { id, version } })).toBe('busy')
    const ifVersion = (await admin.show({ id }))?.version
    expect(await admin.accountFor({ providerKey }, { ...ACT, ifVersion })).toBe('accounted')
  })

  test('an act that cannot compare a version refuses it', async () => {
    const { admin } = processOn(open())
    const act = { ...ACT, ifVersion: '0'.repeat(12) }
    await expect(admin.undo({ discard: { inbox: '1' } }, act)).rejects.toThrow('ifVersion is only')
    await expect(admin.redriveMessages({ inbox: ['1'] }, act)).rejects.toThrow('ifVersion is only')
    await expect(admin.discardMessages({ inbox: ['1'] }, act)).rejects.toThrow('ifVersion is only')
  })

  test('a result needs the fields that all answers in its kind have, whatever refusals and proofs had', async () => {
    const place = open()
    const [{ admin }, pay] = [processOn(place), charging(place)]
    const paid = { status: 'succeeded', card: { brand: 'visa' } }
    for (const answer of [paid, { ...paid, note: 'optional' }, 402]) await pay(answer)
    await charging(place)({ otherKind: true })
    expect(await admin.resolve(await pay(500), found({}), ACT)).toBe('resolved')
    const call = await pay(500)
    expect((await admin.evidence(call, found({ card: {} })))?.objections).toEqual([
      { code: 'contradicted', message: expect.stringContaining('have: status, card.brand. ') },
    ])
    expect(await admin.resolve(call, found(null), CHECKED)).toBe('againstEvidence')
    expect(await admin.resolve(call, found(paid), CHECKED)).toBe('resolved')
  })

  test('"not applied" over a done call is refused with advice, and an override lists the call', async () => {
    const place = open()
    const { admin } = processOn(place)
    const { id } = await charging(place)('paid')
    const advice = async () => (await admin.evidence({ id }, notApplied()))?.objections[0]?.message
    expect(await admin.resolve({ id }, notApplied(), CHECKED)).toBe('againstEvidence')
    expect(await advice()).toMatch(/took effect: pay.*`cancel`/)
    await admin.cancel({ id }, ACT)
    expect(await advice()).toContain('`redrive`')
    expect(await admin.resolve({ id }, notApplied(), { ...ACT, againstEvidence: true })).toBe('resolved')
    expect(await admin.accountFor({ id }, { ...ACT, ifVersion: (await admin.show({ id }))?.version })).toBe('accounted')
  })
}

/** For stores that can compare their calls with a statement. */
export function rowCases(open: () => Place): void {
  test('of two numbers of rows on one version, only one is accepted', async () => {
    const place = open()
    const { admin } = processOn(place)
    const call = await charging(place)('paid')
    const ifVersion = (await admin.show({ id: call.id }))?.version
    const answers = await Promise.all(
      [2, 3].map((rows) => admin.accountForRows({ ...call, rows }, { ...ACT, ifVersion })),
    )
    expect(answers.toSorted()).toEqual(['accounted', 'changed'])
  })
}
