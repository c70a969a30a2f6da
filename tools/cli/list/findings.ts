/**
 * The table of `list` for trouble that no unfinished row shows. docs/reference/cli.md has the same states.
 *
 * @module
 */

import type { Finding, FindingState } from '../../../src/domain/standstill/finding.ts'
import { actCommand, age, command, type NextStep, type Table } from '../table.ts'

export const FINDING_STEPS: Record<FindingState, NextStep> = {
  'purge-overdue': [
    'Expired rows pile up. A process with a worker, relay, consumer or listener removes them, unless it has purge: false or its log says why it cannot. Without one, run this every few minutes',
    command('purge'),
  ],
  'schedule-late': [
    'A due tick has not been started. Start the schedule; if it runs, read its log. If you have removed it on purpose',
    command('retire NAME'),
  ],
  'work-hangs': [
    'A handler of this process has not ended. Its log names it. Check what it waits for, or restart the process: its work is then retried. If it is meant to take so long, raise its warnAfterMs',
  ],
  'queue-unread': [
    'No process reads this queue. Start its consumer; if it runs, read its log. A consumer that you have removed on purpose leaves this list within 6 hours',
  ],
  'dead-letters': [
    'The broker has given up these messages, and no consumer gets them. Fix the cause, then put them back. Other brokers than RabbitMQ need their own tools',
    actCommand('resend --dead-letters NAME'),
  ],
}

export function findingTable(findings: readonly Finding[], limit: number | undefined): Table {
  const ageOf = (ms: number | undefined) => (ms === undefined ? undefined : age(ms))
  const countOf = (state: string) => findings.filter((finding) => finding.state === state).length
  const steps = Object.entries(FINDING_STEPS).filter(([state]) => countOf(state) > 0)
  const more: NextStep[] = steps.some(([state]) => countOf(state) === limit)
    ? [['Rows may be left out. To see more', command('list --limit 1000')]]
    : []
  return {
    title: `Purge, schedules, handlers and queues: ${findings.length}`,
    columns: ['STATE', 'NAME', 'COUNT', 'OLDEST', 'SCOPE', 'PROCESS', 'REPORTED'],
    rows: findings.map(({ state, name, count, oldestMs, scope, process, reportedMs }) => [
      state,
      name,
      count,
      ageOf(oldestMs),
      scope,
      process,
      reportedMs === undefined ? undefined : `${age(reportedMs)} ago`,
    ]),
    next: [...more, ...steps.map(([state, [task, ...commands]]): NextStep => [`${state}: ${task}`, ...commands])],
  }
}
