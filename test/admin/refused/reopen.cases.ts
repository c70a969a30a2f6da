/** A refused call that has parked its operation is sent again by a redrive. The cases hold on every store. */
import { expect, test } from 'vitest'
import { type LiveOp, rejected } from '../../../src/index.ts'
import { ACT, ENDS_EARLY } from '../../domain/job/cancel/cancel.cases.ts'
import type { Desk } from './desk.ts'

const PARK = { whenRefused: 'park' } as const
const stateOf = async ({ once, name }: Desk) => (await once.admin.show(name))?.state

/** The refund is refused, and its request changes when the cause is removed. */
export function soldOut(desk: Desk, key?: string): (op: LiveOp<unknown>) => Promise<unknown> {
  desk.refuses = ['refund']
  return async (op) => {
    op.onRejected('free', () => op.transaction('free', () => desk.apply('free')))
    await desk.call(op)
    op.onRejected('refund', () =>
      desk.call(op, 'refund', { key, request: desk.refuses.length > 0 ? 'wrong' : 'refund' }),
    )
    return rejected('SOLD_OUT')
  }
}

export function reopenCases(open: () => Desk): void {
  test.each(['redrive', 'redriveAll'] as const)(
    'a refused refund parks at once, and %s sends its corrected request',
    async (act) => {
      const desk = open()
      const kind = await desk.refused(soldOut(desk), ENDS_EARLY)
      expect([await stateOf(desk), desk.done]).toEqual(['parked', ['charge']])
      expect(JSON.stringify(await desk[act](kind))).toContain('may have paid')
      expect([(await kind.run(desk.job)).rejection, desk.done]).toEqual(['SOLD_OUT', ['charge', 'refund', 'free']])
      expect((await desk.once.admin.show(desk.name))?.listed).toBeUndefined()
    },
  )

  test("after a redrive, the caller's retry sends the refund of once.run", async () => {
    const desk = open()
    const handler = soldOut(desk)
    await expect(desk.once.run(desk.job, handler)).rejects.toThrow('was refused')
    desk.refuses = []
    await desk.once.admin.redrive(desk.name, ACT)
    expect([(await desk.once.run(desk.job, handler)).rejection, desk.done.length]).toEqual(['SOLD_OUT', 3])
  })

  test.each(['job', 'refund'])('a provider key of the application stays when a %s is redriven', async (what) => {
    const desk = open()
    const { key } = desk.name
    await desk.redrive(
      await desk.refused(what === 'job' ? (op) => desk.call(op, 'charge', { key }) : soldOut(desk, key), ENDS_EARLY),
    )
    expect(desk.refusedKeys).toEqual([key, key])
  })

  test.each([
    ['redrive', 'succeeded', ['voucher', 'charge']],
    ['cancel', 'rejected', ['voucher', 'return']],
  ])("whenRefused: 'park' keeps the earlier steps for a %s", async (act, state, done) => {
    const desk = open()
    const kind = await desk.refused(async (op) => {
      await desk.call(op, 'voucher')
      op.onRejected('return', () => desk.call(op, 'return'))
      await desk.call(op)
    }, PARK)
    expect([await stateOf(desk), desk.done]).toEqual(['parked', ['voucher']])
    if (act === 'cancel') await kind.cancel(desk.name)
    await desk.redrive(kind)
    expect([await stateOf(desk), desk.done]).toEqual([state, done])
  })

  test('a handler that has taken a step after the refusal is rejected instead of parked', async () => {
    const desk = open()
    await desk.refused(async (op) => {
      try {
        await desk.call(op)
      } finally {
        await op.transaction('free', () => {})
      }
    }, PARK)
    expect([await stateOf(desk), await desk.listed()]).toEqual(['rejected', ['half-done']])
  })
}
