/**
 * Time zones: offsets, abbreviations and names such as Europe/Berlin.
 *
 * @module
 */

import { type Zone as Rules, zoneOf as rulesOf } from '../../src/domain/schedule/zone.ts'
import { DAY_MS } from '../../src/shared/time-units.ts'

/** From the time on a zone's clocks, counted as if it were UTC, to the instant. */
export type Zone = (clockMs: number) => number

/** Hours ahead of UTC. CST and IST are left out, because each names several zones. */
const ABBREVIATIONS = new Map(
  [
    'Z+0 UTC+0 GMT+0 WET+0 WEST+1 BST+1 CET+1 CEST+2 MEZ+1 MESZ+2 EET+2 EEST+3',
    'EST-5 EDT-4 CDT-5 MST-7 MDT-6 PST-8 PDT-7 BRT-3 HKT+8 SGT+8 JST+9 AEST+10 AEDT+11 NZST+12 NZDT+13',
    'HST-10 AKST-9 AKDT-8 SAST+2 MSK+3 AWST+8 KST+9 ACST+9.5 ACDT+10.5',
  ].flatMap((line) => [...line.matchAll(/([A-Z]+)(\S+)/g)].map(([, name, hours]) => [name, Number(hours)] as const)),
)
/** Square and Braintree name a zone as Ruby on Rails does: by one of these, or by its city. */
const REGIONS = new Map(
  Object.entries({
    'Eastern Time (US & Canada)': 'America/New_York',
    'Central Time (US & Canada)': 'America/Chicago',
    'Mountain Time (US & Canada)': 'America/Denver',
    'Pacific Time (US & Canada)': 'America/Los_Angeles',
    'Atlantic Time (Canada)': 'America/Halifax',
    'Indiana (East)': 'America/Indiana/Indianapolis',
    Alaska: 'America/Juneau',
    Arizona: 'America/Phoenix',
    Hawaii: 'Pacific/Honolulu',
    Newfoundland: 'America/St_Johns',
    Saskatchewan: 'America/Regina',
    Edinburgh: 'Europe/London',
    Canberra: 'Australia/Sydney',
    Osaka: 'Asia/Tokyo',
    Sapporo: 'Asia/Tokyo',
  }),
)
const OFFSET = /^(?:GMT|UTC)?([+-])(0?\d|1[0-4])(?::?([0-5]\d))?(?: [A-Z]+)?$/

export function zoneOf(name: string): Zone | undefined {
  const offsetMs = fixedOffsetMs(name)
  if (offsetMs !== undefined) return (clockMs) => clockMs - offsetMs
  // Intl takes some abbreviations too, and reads BST as Bangladesh.
  const timeZone = name.includes('/') ? name : (REGIONS.get(name) ?? zoneOfCity(name))
  if (timeZone === undefined) return undefined
  try {
    return ruled(rulesOf(timeZone))
  } catch {
    return undefined
  }
}

/** The inverse of `zone`. The second step corrects the first near a change of the offset. */
export function clockOf(zone: Zone, atMs: number): number {
  const nearMs = atMs + (atMs - zone(atMs))
  return nearMs + (atMs - zone(nearMs))
}

function zoneOfCity(city: string): string | undefined {
  if (city === '') return undefined
  return Intl.supportedValuesOf('timeZone').find((zone) => zone.endsWith(`/${city.replaceAll(' ', '_')}`))
}

function fixedOffsetMs(name: string): number | undefined {
  const [, sign, hours, minutes = 0] = OFFSET.exec(name) ?? []
  if (sign !== undefined) return (sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes))
  const ahead = ABBREVIATIONS.get(name.toUpperCase())
  return ahead === undefined ? undefined : ahead * 3_600_000
}

/** An hour that the clocks show twice is read as the first. */
function ruled({ offsetAt }: Rules): Zone {
  return (clockMs) => {
    // The rules remember their answers for these instants. Asking Temporal for each row takes seven times as long.
    const dayMs = clockMs - (clockMs % DAY_MS)
    const [before, after] = [offsetAt(dayMs - DAY_MS), offsetAt(dayMs + 2 * DAY_MS)]
    return clockMs - (before === after || offsetAt(clockMs - before) === before ? before : after)
  }
}
