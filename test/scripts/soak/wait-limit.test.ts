import { expect, test } from 'vitest'
import { WaitLimit } from '../../../scripts/soak/wait-limit.ts'

test.each<readonly [string, string, (look: number) => readonly [readonly string[], number]]>([
  ['out of time', 'work gets done while as much is left', (look) => [[`message ${look}`], 0]],
  ['out of time', 'only the callers get on', (look) => [[], look]],
  ['stalled', 'nothing changes', () => [['message 1'], 0]],
  ['stalled', 'a job goes back and forth between two states', (look) => [[`state ${look % 2}`], 0]],
])('a run ends as %s if %s', (state, _what, seenAt) => {
  let look = 0
  const patience = new WaitLimit(() => look * 10_000)
  patience.begin(600_000)
  for (; patience.state === 'waiting'; look += 1) patience.see(...seenAt(look))
  expect(patience.state).toBe(state)
})
