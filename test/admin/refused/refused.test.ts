import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { memory } from '../../../tools/memory/store/index.ts'
import { ACT } from '../../domain/job/cancel/cancel.cases.ts'
import { Desk } from './desk.ts'
import { reopenCases } from './reopen.cases.ts'
import { rerunCases } from './rerun.cases.ts'

const open = () => new Desk(memory())

describe('memory', () => {
  rerunCases(open)
  reopenCases(open)
})

test.each([
  ['stripeV1', 402, { error: { type: 'card_error', code: 'expired_card' } }, 0],
  ['stripeV1', 402, { error: { type: 'invalid_request_error', code: 'balance_insufficient' } }, 1],
  ['stripeV1', 400, { error: { type: 'invalid_request_error', code: 'card_declined' } }, 0],
  ['stripeV2', 400, { error: { type: 'card_error' } }, 0],
  ['paypal', 422, { name: 'UNPROCESSABLE_ENTITY', details: [{ issue: 'INSTRUMENT_DECLINED' }] }, 0],
  ['paypal', 422, { name: 'UNPROCESSABLE_ENTITY', details: [{ issue: 'AMOUNT_MISMATCH' }] }, 1],
  ['paypal', 422, { details: [{ issue: 'REFERENCED_CARD_EXPIRED' }] }, 0],
  ['adyen', 422, { errorCode: '101' }, 0],
  ['adyen', 422, { errorCode: '100' }, 1],
  ['square', 400, { errors: [{ category: 'PAYMENT_METHOD_ERROR', code: 'GENERIC_DECLINE' }] }, 0],
  ['square', 400, { errors: [{ category: 'PAYMENT_METHOD_ERROR', code: 'INVALID_FEES' }] }, 1],
  ['square', 402, { errors: [{ category: 'REFUND_ERROR', code: 'REFUND_DECLINED' }] }, 1],
  ['gocardless', 422, { error: { errors: [{ reason: 'mandate_is_inactive' }] } }, 0],
  ['generic', 402, {}, 0],
] as const)('a decline is not listed: %s %i %j has %i entries', async (provider, status, body, count) => {
  const desk = open()
  const call = () => Response.json(body, { status })
  await desk.refused((op) => desk.call(op, 'charge', { provider, facts: { direction: 'in' }, call }))
  expect([(await desk.once.admin.show(desk.name))?.state, (await desk.listed()).length]).toEqual(['rejected', count])
  expect(desk.warnings.filter(({ code }) => code === 'effect-refused')).toHaveLength(count)
})

test.each(['generic', 'stripeV1'] as const)(
  'a bare 402 of %s is listed if the call is not declared as a charge, whatever its name',
  async (provider) => {
    for (const name of ['mail', 'charge']) {
      const desk = open()
      await desk.refused((op) => desk.call(op, name, { provider, call: () => Response.json({}, { status: 402 }) }))
      expect(await desk.listed()).toHaveLength(1)
      expect(desk.warnings.map(({ code }) => code)).toContain('effect-refused')
    }
  },
)

test('a job whose record expires while it is being listed stays rejected', async () => {
  let nowMs = Date.now()
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => ++nowMs)
  onTestFinished(() => clock.mockRestore())
  const desk = open()
  await desk.refused(undefined, { retentionMs: 1 })
  expect([(await desk.once.admin.show(desk.name))?.state, await desk.listed()]).toEqual(['rejected', ['unread']])
})

test('refused work is not redriven in bulk without its kind', async () => {
  await expect(open().once.admin.bulk('redrive', { of: 'operations', cause: 'refused' }, ACT)).rejects.toThrow(
    'needs its kind',
  )
})
