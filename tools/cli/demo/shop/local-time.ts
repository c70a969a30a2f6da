/**
 * Local time: the provider cuts and writes its statements in the shop's zone.
 *
 * @module
 */

import { DAY_MS } from '../../../../src/shared/time-units.ts'

const ZONE = new Intl.DateTimeFormat('en', { timeZone: 'Europe/Berlin', timeZoneName: 'shortOffset' })

const offsetHours = (atMs: number) => Number(ZONE.format(atMs).split('GMT')[1])
const offsetMs = (atMs: number) => offsetHours(atMs) * 3_600_000

/** For example `2026-03-01 00:21:05 CET`. */
export function localTime(atMs: number): string {
  const clock = new Date(atMs + offsetMs(atMs)).toISOString().slice(0, 19).replace('T', ' ')
  return `${clock} ${offsetHours(atMs) === 1 ? 'CET' : 'CEST'}`
}

export function startOfDay(atMs: number): number {
  const midnightMs = Math.floor((atMs + offsetMs(atMs)) / DAY_MS) * DAY_MS
  return midnightMs - offsetMs(midnightMs)
}
