/** A run is given up for lack of progress, not after a time that a busy machine could exceed. */
import { expect, test } from 'vitest'
import { StallDetector } from '../../../tools/drill/run/stall-detector.ts'

function stall(usual = 1) {
  let now = 0
  const one = new StallDetector({ settleMs: 3_000, usual: () => usual, clock: () => now })
  return {
    one,
    /** Lets time pass. */
    pass: (ms: number): void => {
      now += ms
    },
  }
}

test('stall: a slow run is not given up while no attempt has failed after the settle time', () => {
  const { one, pass } = stall()
  pass(30_000)
  expect(one.isStalled).toBe(false)
  one.attemptFailed(0)
  one.attemptFailed(2_999)
  expect(one.isStalled).toBe(false)
})

test('stall: two failed attempts that started after every lease had expired are enough', () => {
  const { one, pass } = stall()
  pass(3_000)
  one.attemptFailed(one.now)
  expect(one.isStalled).toBe(false)
  one.attemptFailed(one.now)
  expect(one.isStalled).toBe(true)
})

test('stall: progress restarts the settle time, and so does the end of a fault', async () => {
  const { one, pass } = stall()
  pass(3_000)
  one.attemptFailed(one.now)
  one.progress()
  one.attemptFailed(one.now)
  pass(2_999)
  one.attemptFailed(one.now)
  expect(one.isStalled).toBe(false)
  const held = one.hold(
    Promise.resolve().then(() => {
      pass(9_000)
      for (let times = 0; times < 9; times += 1) one.attemptFailed(one.now)
      one.silent(0, false)
    }),
  )
  await held
  expect(one.isStalled).toBe(false)
  pass(2_999)
  one.attemptFailed(one.now)
  one.attemptFailed(one.now)
  expect(one.isStalled).toBe(false)
})

test('stall: no time passes while the drill itself keeps the handler waiting', async () => {
  const { one, pass } = stall()
  pass(2_000)
  await one.withClockStopped(
    Promise.resolve().then(() => {
      pass(90_000)
      one.silent(0, false)
    }),
  )
  pass(999)
  one.attemptFailed(one.now)
  one.attemptFailed(one.now)
  one.silent(0, false)
  expect(one.isStalled).toBe(false)
  pass(1)
  one.silent(0, false)
  expect(one.isStalled).toBe(true)
})

test('stall: a process that repeats a step much more often than usual has stalled', () => {
  const { one, pass } = stall(3)
  for (let times = 0; times < 1_000; times += 1) one.stepRepeated(1, 'sql:select from runs')
  pass(3_000)
  for (let times = 0; times < 12; times += 1) {
    one.stepRepeated(1, 'sql:select from runs')
    one.stepRepeated(2, 'sql:select from runs')
    one.stepRepeated(1, 'sql:insert into runs')
  }
  expect(one.isStalled).toBe(false)
  one.stepRepeated(1, 'sql:select from runs')
  expect(one.isStalled).toBe(true)
})

test('stall: silence counts after the settle time, or later if a server owes an answer', () => {
  const { one, pass } = stall()
  pass(4_000)
  one.silent(1_500, false)
  expect(one.isStalled).toBe(false)
  pass(3_000)
  one.silent(1_500, true)
  expect(one.isStalled).toBe(false)
  one.silent(1_500, false)
  expect(one.isStalled).toBe(true)
})

test('stall: a run that keeps making progress is given up after twenty settle times', () => {
  const { one, pass } = stall()
  for (let seconds = 0; seconds < 59; seconds += 1) {
    pass(1_000)
    one.progress()
  }
  expect(one.isStalled).toBe(false)
  pass(1_000)
  expect(one.isStalled).toBe(true)
})

test('stall: a new settle time applies at once', () => {
  const { one, pass } = stall()
  pass(1_000)
  one.silent(0, false)
  expect(one.isStalled).toBe(false)
  one.setSettleMs(1_000)
  one.silent(0, false)
  expect(one.isStalled).toBe(true)
})
