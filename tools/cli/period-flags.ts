/**
 * The flags `--from`, `--to` and `--for`.
 *
 * @module
 */

import { type Command, InvalidArgumentError } from 'commander'
import { clockOf, type Zone } from '../statement/zone.ts'

/** Milliseconds since 1970. */
export interface PeriodFlags {
  readonly from?: number
  readonly to?: number
}

const UNIT_MS = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const DAYS_BACK = new Map([
  ['today', 0],
  ['yesterday', 1],
])
const SPAN = /^(\d{1,9})([smhd])$/
const ISO = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,6})?)?)(Z|[+-]\d\d(?::\d\d)?)?)?$/
const FORMS = '2026-03-01, 2026-03-01T09:30+01:00, yesterday, today, now, or an age such as 90m, 6h or 7d'

export function periodOptions(command: Command): Command {
  return withEnds(command, 'UTC', (text) => instant(text))
}

/** The ends stay text for `instant`, because `--zone` may follow them. */
export function zonedPeriodOptions(command: Command): Command {
  return withEnds(command, '--zone', (text) => {
    instant(text)
    return text
  })
}

function withEnds(command: Command, zone: string, parse: (text: string) => unknown): Command {
  return command
    .option('--from <time>', `the start of the period, in ${zone} unless it has an offset: ${FORMS}`, parse)
    .option('--to <time>', 'the first instant after the period', parse)
}

export function spanMs(text: string): number {
  const [, count, unit] = SPAN.exec(text) ?? []
  if (unit === undefined) throw new InvalidArgumentError('Write it as 90s, 30m, 6h or 2d.')
  return Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS]
}

export function instant(text: string, nowMs: number = Date.now(), zone: Zone = (clockMs) => clockMs): number {
  if (text === 'now') return nowMs
  const daysBack = DAYS_BACK.get(text)
  if (daysBack !== undefined) return zone((Math.floor(clockOf(zone, nowMs) / UNIT_MS.d) - daysBack) * UNIT_MS.d)
  if (SPAN.test(text)) return Math.max(0, nowMs - spanMs(text))
  const [, day, time = '00:00', offset] = ISO.exec(text) ?? []
  // PostgreSQL prints an offset without its minutes.
  const atMs = Date.parse(`${day}T${time}${offset?.replace(/^.\d\d$/, '$&:00') ?? 'Z'}`)
  // Date.parse takes 30 February as a day in March.
  if (atMs >= 0 && new Date(`${day}T00:00Z`).toJSON().startsWith(`${day}`)) {
    return offset === undefined ? Math.max(0, zone(atMs)) : atMs
  }
  throw new InvalidArgumentError(`Write it as ${FORMS}.`)
}
