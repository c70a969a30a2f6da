/** When a run that does not settle is given up: not by a clock that a busy machine can outrun. */
import { expect, test } from 'vitest'
import { StallDetector } from '../../src/tools/drill/run/stall-detector.ts'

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

test('stall: however long it takes, nothing is given up while no try has failed', () => {
  const { one, pass } = stall()
  pass(30_000)
  expect(one.isStalled).toBe(false)
  one.attemptFailed(0)
  one.attemptFailed(2_999)
  expect(one.isStalled).toBe(false)
})

test('stall: two tries that were begun when every lease was over, and failed, are enough', () => {
  const { one, pass } = stall()
  pass(3_000)
  one.attemptFailed(one.now)
  expect(one.isStalled).toBe(false)
  one.attemptFailed(one.now)
  expect(one.isStalled).toBe(true)
})

test('stall: something new begins the time again, and so does the end of what is done to the handler', async () => {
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

test('stall: a step that one process repeats much more often than usual gets it nowhere', () => {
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

test('stall: silence counts when it has lasted as long, and longer while a server owes an answer', () => {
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

test('stall: what gets on for ever and never ends is given up after twenty times to settle', () => {
  const { one, pass } = stall()
  for (let seconds = 0; seconds < 59; seconds += 1) {
    pass(1_000)
    one.progress()
  }
  expect(one.isStalled).toBe(false)
  pass(1_000)
  expect(one.isStalled).toBe(true)
})

test('stall: a time to settle that becomes known later holds from then on', () => {
  const { one, pass } = stall()
  pass(1_000)
  one.silent(0, false)
  expect(one.isStalled).toBe(false)
  one.setSettleMs(1_000)
  one.silent(0, false)
  expect(one.isStalled).toBe(true)
})
