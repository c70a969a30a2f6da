/** A deploy has changed the request of a stored call. The cases hold on every store. */
import { expect, test } from 'vitest'
import { notApplied, rejected } from '../../../../src/index.ts'
import { ACT, CANCELLED, down, type Shop } from '../cancel/cancel.cases.ts'
import { call, idOf, inOrder, listed, MONEY, MONEY_BACK, undo } from './left.cases.ts'

const NO_ANSWER = Object.assign(new Error('no answer'), { status: 503 })
const DEARER = { facts: { ...MONEY.facts, amount: 4900 } }

export function changedCases(open: () => Shop): void {
  test('with equal facts, a charged operation goes forward', async () => {
    const { once, job } = open()
    await expect(once.run(job, inOrder(call('charge', MONEY), down))).rejects.toThrow()
    expect(await once.run(job, call('charge', { ...MONEY, request: 'new', call: down }))).toMatchObject({
      value: 'charge',
    })
  })

  test.each([
    ['another amount', MONEY, DEARER],
    ['no facts', {}, {}],
  ])('with %s it does not go forward; a cancel refunds, and a person checks that', async (_name, before, after) => {
    const shop = open()
    const refund = undo('refund', call('refund', { ...MONEY_BACK, call: () => shop.apply('refund') }))
    await expect(shop.once.run(shop.job, inOrder(call('charge', before), refund, down))).rejects.toThrow()
    const deployed = () => shop.once.run(shop.job, inOrder(call('charge', { ...after, request: 'new' }), refund))
    await expect(deployed()).rejects.toMatchObject({ code: 'STEP_CHANGED' })
    await shop.once.admin.cancel(shop.name, ACT)
    expect([await deployed(), shop.done, await listed(shop)]).toMatchObject([CANCELLED, ['refund'], ['charge changed']])
  })

  test('a job with a changed request continues only after an operator has accepted the version that they saw', async () => {
    const shop = open()
    const { admin } = shop.once
    let handler = inOrder(call('charge'), down)
    const kind = shop.define((op) => handler(op))
    await expect(kind.run(shop.job)).rejects.toThrow()
    const ifVersion = (await admin.show(shop.name))?.version
    handler = call('charge', { request: 'new', call: down })
    const isStranded = () => expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'STEP_CHANGED' })
    await admin.redrive(shop.name, ACT)
    await isStranded()
    expect(JSON.stringify(await admin.timeline({ id: idOf(shop) }))).toContain('--accept-changed')
    const accepting = { ...ACT, acceptChanged: true }
    expect(await admin.redrive(shop.name, { ...accepting, ifVersion })).toBe('changed')
    await admin.redrive(shop.name, { ...accepting, dryRun: true })
    await admin.redrive(shop.name, ACT)
    await isStranded()
    await admin.redrive(shop.name, { ...accepting, ifVersion: (await admin.show(shop.name))?.version })
    expect(await kind.run(shop.job)).toMatchObject({ value: 'charge' })
    expect(JSON.stringify(await admin.timeline({ id: idOf(shop) }))).toContain('accepted the changed requests')
  })

  test('I10: after an accepted change, the retry of a caller sends an open call with its stored request', async () => {
    const { once, job, name } = open()
    await expect(
      once.run(job, call('charge', { request: 'old', call: () => Promise.reject(NO_ANSWER) })),
    ).rejects.toThrow()
    expect(await once.admin.redrive(name, { ...ACT, acceptChanged: true })).toBe('needsRetry')
    expect(await once.run(job, call('charge', { request: 'new', call: (sent) => sent }))).toMatchObject({
      value: 'old',
    })
  })

  test('I10: a refund in doubt is repeated with its stored request and key', async () => {
    const shop = open()
    const sent: unknown[] = []
    const send = (request: unknown, { idempotencyKey }: { idempotencyKey: string }) =>
      sent.push([request, idempotencyKey]) === 1 ? Promise.reject(NO_ANSWER) : 'refunded'
    const release = (request: string) =>
      inOrder(
        call('charge', { ...MONEY, request }),
        undo('refund', call('refund', { ...MONEY_BACK, request, call: send })),
        () => rejected('no'),
      )
    await expect(shop.once.run(shop.job, release('old'))).rejects.toBe(NO_ANSWER)
    expect(await shop.once.run(shop.job, release('new'))).toMatchObject({ rejection: 'no' })
    expect([sent, await listed(shop)]).toEqual([[['old', expect.any(String)], sent[0]], []])
  })

  test('a call in doubt that changed code does not find is listed as possible', async () => {
    const shop = open()
    await expect(shop.once.run(shop.job, call('charge', { call: () => Promise.reject(NO_ANSWER) }))).rejects.toThrow()
    await shop.once.admin.cancel(shop.name, ACT)
    const deployed = call('charge', { request: 'new', reconcile: () => notApplied(), settleAfterMs: 0 })
    expect([await shop.once.run(shop.job, deployed), await listed(shop)]).toMatchObject([
      CANCELLED,
      ['charge changed perhaps'],
    ])
  })
}
