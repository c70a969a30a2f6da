/**
 * Zone: the local time of a zone at an instant, from the rules that Node.js brings (`Intl`).
 *
 * @module
 */

import { shown } from '../../shared/options.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../shared/time-units.ts'

export interface Zone {
  readonly name: string
  /** Local time minus UTC at an instant, milliseconds. */
  readonly offsetAt: (at: number) => number
}

/** Schedules share a zone, because `Intl` is slow and large, and they all ask for the same full hours. */
const zones = new Map<string, Zone>()
const REMEMBERED_MAX = 1_000

/** @throws {TypeError} There is no such time zone. */
export function zoneOf(name: string): Zone {
  return remembered(zones, name, () => {
    const format = formatOf(name)
    const offsets = new Map<number, number>()
    const offsetAt = (at: number) => localTime(format, at) - Math.floor(at / 1_000) * 1_000
    return { name, offsetAt: (at) => remembered(offsets, at, offsetAt) }
  })
}

function remembered<Key, Value>(known: Map<Key, Value>, key: Key, make: (key: Key) => Value): Value {
  const value = known.get(key) ?? make(key)
  if (known.size >= REMEMBERED_MAX) known.clear()
  known.set(key, value)
  return value
}

function formatOf(timeZone: string): Intl.DateTimeFormat {
  try {
    if (typeof timeZone !== 'string') throw new TypeError(shown(timeZone))
    return new Intl.DateTimeFormat('en-US', {
      timeZone,
      calendar: 'iso8601',
      numberingSystem: 'latn',
      hourCycle: 'h23',
      year: 'numeric',
      month: 'numeric',
      day: 'numeric',
      hour: 'numeric',
      minute: 'numeric',
      second: 'numeric',
    })
  } catch (cause) {
    throw new TypeError(`timeZone takes a name such as Europe/Berlin, got ${shown(timeZone)}`, { cause })
  }
}

/** The local time, as if it were UTC. */
function localTime(format: Intl.DateTimeFormat, at: number): number {
  const parts: Partial<Record<Intl.DateTimeFormatPartTypes, number>> = {}
  for (const { type, value } of format.formatToParts(at)) parts[type] = Number(value)
  const { year = 0, month = 1, day = 1, hour = 0, minute = 0, second = 0 } = parts
  return Date.UTC(year, month - 1, day, hour, minute, second)
}

/**
 * The instant at which clocks show a local time (milliseconds as if UTC): the first one when they show it twice, and
 * the end of the gap when they never do, which is when an unchanged clock would have shown it, or shortly after.
 */
export function firstInstantOf(zone: Zone, local: number): number {
  // No clock is further from UTC than a day, so both sides of a change near this time are seen.
  const offsets = new Set([local - DAY_MS, local, local + DAY_MS].map((at) => zone.offsetAt(at)))
  const instants = [...offsets].map((offset) => local - offset)
  const showing = instants.filter((at) => at + zone.offsetAt(at) === local)
  return showing.length > 0 ? Math.min(...showing) : changeBetween(zone, Math.min(...instants), Math.max(...instants))
}

/** Offsets that matter for the local times of a day: `firstInstantOf` looks a day to both sides of each. */
export function offsetsAround(zone: Zone, localDay: number): ReadonlySet<number> {
  const offsets = new Set<number>()
  for (let at = localDay - DAY_MS; at <= localDay + 2 * DAY_MS; at += DAY_MS / 4) offsets.add(zone.offsetAt(at))
  return offsets
}

/** The first whole minute with the offset of `to`; the offset changes once between `from` and `to`. */
function changeBetween(zone: Zone, from: number, to: number): number {
  const after = zone.offsetAt(to)
  let [low, high] = [Math.floor(from / MINUTE_MS), Math.floor(to / MINUTE_MS)]
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2)
    if (zone.offsetAt(middle * MINUTE_MS) === after) high = middle
    else low = middle
  }
  return high * MINUTE_MS
}

/** Whether the offset stays the same throughout the hour that begins here. */
export function isSteady(zone: Zone, hour: number): boolean {
  return zone.offsetAt(hour) === zone.offsetAt(hour + HOUR_MS - MINUTE_MS)
}
