/**
 * System: the overview, and charts of the backlogs. The database keeps no history of those, so each read adds a point.
 *
 * @module
 */

import type { Overview } from '../../../src/admin/inspection/overview.ts'
import type { BacklogName } from '../../../src/contracts/store/admin/inspector.ts'
import type { Read } from '../handler-types.ts'
import type { Series, System } from '../protocol.ts'
import { Rates } from './rates.ts'

interface Point {
  readonly atMs: number
  readonly backlogs: Overview['backlogs']
}

const POINTS_MAX = 720
const KEEP_MS = 3_600_000
/** An open page asks more often, so no page was open in a longer pause. */
const GAP_MS = 30_000
const LINES_MAX = 6

export function systemRead(): Read<'system'> {
  const rates = new Rates()
  let points: readonly Point[] = []
  return async (admin) => {
    // The database counts the backlogs while this process parses rows. If those cannot be read, the overview says why.
    const counted = rates.read(admin)
    const [{ backlogs, unread, ...rest }] = await Promise.all([admin.overview(), counted.catch(() => undefined)])
    const atMs = Date.now()
    const lastMs = points.at(-1)?.atMs ?? atMs
    const gap = atMs - lastMs > GAP_MS ? [{ atMs: lastMs + 1, backlogs: null }] : []
    const kept = [...points, ...gap].filter((point) => point.atMs < atMs && point.atMs > atMs - KEEP_MS)
    points = [...kept, { atMs, backlogs }].slice(-POINTS_MAX)
    return {
      ...rest,
      backlogs: Object.entries(backlogs ?? {}).map(([name, one]) => ({ name: name as BacklogName, ...one })),
      ...chartsOf(points),
      rates: rest.processes && (await counted),
      unread: unread.map(({ of, cause }) => `The ${of} could not be read: ${cause.replace(/\.$/, '')}.`),
    }
  }
}

/** The backlogs that grew oldest, in the order of the store, so that a line keeps its colour. */
function chartsOf(points: readonly Point[]): Pick<System, 'counts' | 'ages'> {
  const names = [...new Set(points.flatMap(({ backlogs }) => Object.keys(backlogs ?? {}) as BacklogName[]))]
  const valuesOf = (name: BacklogName, member: 'count' | 'oldestMs') =>
    points.map(({ backlogs }) => backlogs?.[name]?.[member] ?? null)
  const peakOf = (name: BacklogName) => Math.max(...valuesOf(name, 'oldestMs').map(Number))
  const telling = names.toSorted((one, other) => peakOf(other) - peakOf(one)).slice(0, LINES_MAX)
  const series = (member: 'count' | 'oldestMs'): Series => ({
    atMs: points.map(({ atMs }) => atMs),
    lines: names
      .filter((name) => telling.includes(name))
      .map((name) => ({ name, values: valuesOf(name, member) }))
      .filter(({ values }) => values.some(Boolean)),
  })
  return { counts: series('count'), ages: series('oldestMs') }
}
