import { expect, test } from 'vitest'
import { windowName } from '../../../tools/drill/run/window.ts'

test('R48: two calls of one path have windows with different names, so that neither result replaces the other', () => {
  const names = [1, 2].map((nth) =>
    windowName({ fault: 'kill', at: { kind: 'http', label: 'POST /charges', nth, position: nth, side: 'after' } }),
  )
  expect(names).toEqual(['kill after http:POST /charges', 'kill after http:POST /charges (call 2)'])
})
