/** Mollie answers 409 both for a key in use and for a second refund of the same amount. */

import { describe, expect, test } from 'vitest'
import { classifyAnswer } from '../../../src/domain/provider/index.ts'
import { providers } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { passTime } from '../../../tools/testing/pass-time.ts'
import { readsKey } from '../../support/reads-key.ts'
import { ACT, Shop } from '../job/cancel/cancel.cases.ts'
import { call } from '../job/ending/left.cases.ts'

const DUPLICATE = 'A duplicate refund has been detected.'
const headers = { 'idempotent-replayed': 'true' }

function ofFetch(detail: string): Response {
  return Response.json({ status: 409, title: 'Conflict', detail }, { status: 409, headers })
}

/** As @mollie/api-client 4.6 does. */
function ofSdk(detail: string): never {
  throw Object.assign(new Error(detail), { name: 'ApiError', statusCode: 409, title: 'Conflict' })
}

/** Runs a refund for three hours. Its calls get the `answers`, and the last one from then on. */
async function refund(...answers: (() => unknown)[]) {
  const shop = new Shop(memory())
  const answer = () => (answers.length > 1 ? answers.shift() : answers[0])?.()
  const kind = shop.define(
    call('refund', { provider: 'mollie', facts: { direction: 'refund' }, call: readsKey(answer) }),
  )
  await kind.start(shop.job)
  const worker = shop.once.worker({ kinds: [kind] })
  await worker.start()
  for (let hours = 0; hours < 3; hours++) await passTime(shop.once, 3_600_000)
  await worker.stop()
  return { shop, kind, state: (await shop.once.admin.show(shop.name))?.state }
}

describe.for([ofFetch, ofSdk])('client %#', (conflict) => {
  const made = () => ({ id: 're_1' })

  test('a duplicate refund is refused and listed, and only a redrive sends it again', async () => {
    const refunds: unknown[] = []
    const { shop, kind, state } = await refund(
      () => conflict(DUPLICATE),
      () => refunds.push(made()),
    )
    expect([state, refunds]).toEqual(['rejected', []])
    expect(await shop.once.admin.redrive(shop.name, ACT)).toBe('redriven')
    await shop.work(kind)
    expect(refunds).toHaveLength(1)
  })

  test('a duplicate refund does not end the doubt of a lost attempt', async () => {
    const lost = () => Promise.reject(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' }))
    expect((await refund(lost, () => conflict(DUPLICATE))).state).toBe('unknown')
  })

  test('any other conflict is a key in use, and is repeated', async () => {
    expect((await refund(() => conflict('The request is still being processed'), made)).state).toBe('succeeded')
  })
})

test('of the text only the known phrase is kept', () => {
  const body = { title: 'Conflict', detail: `${DUPLICATE} For ann@example.com` }
  expect(classifyAnswer(providers.mollie, { status: 409, body }).codes).toEqual(['duplicate refund', 'Conflict'])
})
