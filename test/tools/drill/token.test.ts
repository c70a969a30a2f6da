/** The tokens for `drill replay`. */
import { expect, test } from 'vitest'
import { type At, readToken, tokenOf, type Window } from '../../../tools/drill/run/window.ts'

const at: At = { kind: 'sql', label: 'insert into orders', nth: 1, position: 2, side: 'after' }
const odd: At = { kind: 'http', label: "POST /v1/:id/ü+%;$(a)'`😀", nth: 3, position: 14, side: 'before' }
const windows: readonly Window[] = [
  { fault: 'none' },
  { fault: 'at-once' },
  { fault: 'alone', deliveries: [0] },
  { fault: 'behind', deliveries: [0, 11] },
  { fault: 'kill', at },
  { fault: 'kill', at: { ...at, busy: { nth: 2 } } },
  { fault: 'kill', at: { ...at, nth: 9, busy: { nth: 1, told: 0 } } },
  { fault: 'broker-restart', at: odd },
  { fault: 'lost', at, second: { fault: 'kill', at: odd, actor: 2 } },
]

test('a token is short and readable', () => {
  expect(tokenOf('orders.drill.ts', { fault: 'again' })).toBe('d2:orders.drill.ts:again')
  expect(tokenOf('orders.drill.ts', { fault: 'kill', at })).toBe(
    'd2:orders.drill.ts:kill:after:sql:2:insert+into+orders',
  )
})

test('a token gives back its path and its window, and needs no quotes in a shell', () => {
  for (const path of ['a.ts', '../my drills/(a):b&c.ts', String.raw`C:\drills\a.ts`]) {
    for (const window of windows) {
      const token = tokenOf(path, window)
      expect(token).toMatch(/^[\w./:+%-]+$/)
      expect(readToken(token)).toEqual({ path, window })
    }
  }
})

test('a token that was cut off or changed is refused', () => {
  for (const token of [
    'd2:',
    'd2:a.ts',
    'd2:a.ts:kill',
    'd2:a.ts:kill:after:sql',
    'd2:a.ts:constructor',
    'd2:a%.ts:again',
    'd2:a.ts:again:after:sql:1:commit',
  ]) {
    expect(() => readToken(token), token).toThrow('this is not a token of a drill')
  }
})
