import { expect, test } from 'vitest'
import type { Moment } from '../../scripts/windows/moment.ts'
import type { Boundary } from '../../tools/drill/run/boundary.ts'
import { type BoundaryFault, windowName } from '../../tools/drill/run/window.ts'
import { distinct } from './checkout-windows.ts'

/** The chosen windows, if the fault can strike on that side of each statement. `!` marks a statement that changes rows. */
function chosen(fault: BoundaryFault, side: 'before' | 'after', statements: string): string {
  let inTransaction = false
  const moments = statements.split(' ').flatMap((label, index): Moment[] => {
    inTransaction = label === 'BEGIN' || (inTransaction && label !== 'COMMIT!')
    const answer = { text: '', failed: false, durable: true, inTransaction }
    const connection = label.startsWith('other') ? 2 : 1
    const boundary: Boundary = { kind: 'sql', label, nth: 1, position: index, connection, toldBefore: 0, answer }
    const snapshot = label.endsWith('!') ? { digest: label, changed: ['orders'] } : undefined
    return [
      { step: label, boundary, side: 'before' },
      { step: label, boundary, side: 'after', snapshot },
    ]
  })
  const windows = moments
    .filter((one) => one.side === side)
    .map(({ boundary }) => ({ fault, at: { ...boundary, side } }))
  const found = windows.map((window) => ({ window, name: windowName(window) }))
  return distinct(found, moments)
    .map(({ window }) => window.at?.label)
    .join(' ')
}

test('between two changes a fault is tried after the first change and before the last step', () => {
  expect(chosen('lost', 'after', 'claim! read look save! check')).toBe('claim! save!')
  expect(chosen('pause', 'before', 'claim! read look save! check')).toBe('claim! save! check')
})

test('a process that survives is tried before it takes its locks and while it holds them, and a kill only once', () => {
  expect(chosen('pause', 'before', 'read BEGIN fence write COMMIT!')).toBe('fence COMMIT!')
  expect(chosen('kill', 'before', 'read BEGIN fence write COMMIT!')).toBe('read')
})

test('a step of another connection does not stand in for a window, because a later run may lack it', () => {
  expect(chosen('reset', 'before', 'read look other')).toBe('look other')
})

test('windows without a known place are all kept', () => {
  const found = (['again', 'at-once'] as const).map((fault) => ({ window: { fault }, name: fault }))
  expect(distinct(found, [])).toEqual(found)
})
