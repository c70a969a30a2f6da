import { expect, test } from 'vitest'
import { instant } from '../../../tools/cli/period-flags.ts'
import { zoneOf } from '../../../tools/statement/zone.ts'

const NOW_MS = Date.parse('2026-03-10T15:30Z')

test.for([
  ['2026-03-01', '2026-03-01T00:00Z'],
  ['2026-03-01 09:30', '2026-03-01T09:30Z'],
  ['2026-03-01T00:30+01:00', '2026-02-28T23:30Z'],
  ['2026-03-01 09:30:47+00', '2026-03-01T09:30:47Z'],
  ['2026-03-01 09:30:47.123456-05', '2026-03-01T14:30:47.123Z'],
  ['now', '2026-03-10T15:30Z'],
  ['today', '2026-03-10T00:00Z'],
  ['yesterday', '2026-03-09T00:00Z'],
  ['90m', '2026-03-10T14:00Z'],
  ['7d', '2026-03-03T15:30Z'],
] as const)('%s is %s', ([text, expected]) => {
  expect(instant(text, NOW_MS)).toBe(Date.parse(expected))
})

test.for([
  ['2026-03-08', 'America/Los_Angeles', '2026-03-08T08:00Z'],
  ['2026-03-09', 'America/Los_Angeles', '2026-03-09T07:00Z'],
  ['2026-03-09T00:00Z', 'America/Los_Angeles', '2026-03-09T00:00Z'],
  ['today', 'Asia/Tokyo', '2026-03-10T15:00Z'],
  ['90m', 'Asia/Tokyo', '2026-03-10T14:00Z'],
] as const)('%s in %s is %s', ([text, zone, expected]) => {
  expect(instant(text, NOW_MS, zoneOf(zone))).toBe(Date.parse(expected))
})

test.for(['2026-02-30', '2026-13-01', '2026-03-01T25:00', '03/04/2026', '1969-12-31', '7', ''])(
  '"%s" is refused with the forms that work',
  (text) => {
    expect(() => instant(text, NOW_MS)).toThrow('Write it as 2026-03-01')
  },
)
