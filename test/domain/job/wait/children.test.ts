import { describe, expect, test } from 'vitest'
import { pauseMs } from '../../../../src/domain/job/step/looks.ts'
import { type LiveOp, rejected } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { ENDS_EARLY, Shop } from '../cancel/cancel.cases.ts'
import { childrenCases } from './children.cases.ts'
import { DAY_MS } from './wait.cases.ts'

type Op = LiveOp<unknown>

const open = () => new Shop(memory())

describe('memory', () => childrenCases(open))

test.for([
  [0, 250],
  [10_000, 2_000],
  [DAY_MS / 2, 300_000],
  [DAY_MS - 7, 7],
] as const)('after %i ms of a day, the next look follows in %i ms', ([waitedMs, ms]) => {
  expect(pauseMs({ look() {}, timeoutMs: DAY_MS }, DAY_MS - waitedMs)).toBe(ms)
})

test.for<[string, (op: Op, kind: never) => unknown]>([
  ['op.waitUntil needs timeoutMs', (op) => op.waitUntil('w', () => 1, undefined as never)],
  ['takes a name, a function', (op) => op.waitUntil('w', Promise.resolve(1) as never, { timeoutMs: 1 })],
  ['everyMs', (op) => op.waitUntil('w', () => 1, { timeoutMs: 1, everyMs: 0 })],
  ['inside another step', (op) => op.waitUntil('w', () => op.memo('m', () => 1), { timeoutMs: 1 })],
  ['takes a kind from once.define', (op) => op.startChildren('c', {} as never, [])],
  ['at most 100000 payloads', (op, kind) => op.startChildren('c', kind, Array(100_001).fill(1))],
  ['either undo', (op, kind) => op.startChildren('c', kind, [], { undo() {}, mayStay: true })],
  [
    'the same store',
    (op) =>
      op.startChildren(
        'c',
        open().define(() => {}),
        [],
      ),
  ],
  [
    'needs the handler of a job',
    (op, kind) => (op.onRejected('r', () => op.startChildren('c', kind, [])), rejected('NO')),
  ],
])('a wrong call fails with "%s"', async ([message, handler]) => {
  const shop = open()
  const part = shop.once.define('part', { handler() {} })
  await expect(shop.define((op) => handler(op, part as never), ENDS_EARLY).run(shop.job)).rejects.toThrow(message)
})
