/**
 * The table of stored schedules.
 *
 * @module
 */

import type { SchedulesPage } from '../../../src/domain/job/kind-schedules.ts'
import { actCommand, type NextStep, tableText } from '../table.ts'

export function schedulesText(page: SchedulesPage): string {
  const next: NextStep[] = [['To remove one', actCommand('unschedule ID')]]
  if (page.after !== undefined) next.push(['To see more, add this option', `--after ${page.after}`])
  return tableText({
    title: 'Stored schedules',
    columns: ['ID', 'KIND', 'SCOPE', 'KEY', 'TIMES', 'NEXT', 'MISSED', 'FAILURE'],
    rows: page.schedules.map(
      ({ id, kind, scope, key, cron, timeZone, everyMs, nextAtMs, missed, failure, isEnded }) => [
        id,
        kind,
        JSON.stringify(scope),
        key,
        isEnded ? 'ended' : cron === undefined ? `every ${everyMs} ms` : `${cron} ${timeZone ?? 'UTC'}`,
        nextAtMs === null ? null : new Date(nextAtMs).toISOString(),
        missed || null,
        failure ?? null,
      ],
    ),
    next,
  })
}
