import { expect, test } from 'vitest'
import { standingOf } from '../../../scripts/ci/resume.ts'

const UNIT = { name: 'a', dependsOn: (path: string) => path === 'own' }
const PASS = { step: 's', unit: 'a', source: 'tree', beganAt: 0, endedAt: 0, passed: 1, problems: [] }

test.for([
  { counts: true, when: 'on the same source, however old it is', changed: [], hours: 1_000, isStrict: true },
  { counts: true, when: 'after a change elsewhere', changed: ['other'], hours: 23 },
  { counts: false, when: 'a day after it, on another source', changed: ['other'], hours: 25 },
  { counts: false, when: 'after any change, with --all', changed: ['other'], isStrict: true },
  { counts: false, when: 'after a change of its own files', changed: ['other', 'own'] },
  { counts: false, when: 'after a change of the installed packages', changed: ['package-lock.json'] },
  { counts: false, when: 'if its source is unknown', changed: undefined },
])('whether a pass counts $when: $counts', ({ counts, changed, hours = 0, isStrict = false }) => {
  expect(standingOf(UNIT, PASS, { at: hours * 3_600_000, isStrict, changedSince: () => changed }).counts).toBe(counts)
})
