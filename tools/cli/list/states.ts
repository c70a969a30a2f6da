/**
 * The states that `list --help` explains. The output of `list` has the next step for each.
 *
 * @module
 */

import type { StandstillState } from '../../../src/contracts/store/admin/inspector.ts'
import type { FindingState } from '../../../src/domain/standstill/finding.ts'

const MEANINGS: Record<StandstillState | FindingState, string> = {
  unknown: 'a call may have taken effect',
  parked: 'an operation has stopped',
  refused: 'a provider refused a call',
  'needs-caller': 'a request is half done',
  unaccounted: 'a call was doubled or not compensated',
  quarantined: 'a message is not retried',
  'no-worker': 'no worker takes these jobs',
  'job-fails': 'a job is being retried',
  'job-hangs': 'a job does not end',
  'call-hangs': 'a call has no result yet',
  'hangs-after-call': 'no step followed a call',
  'call-fails': "a request's call failed without effect",
  'no-relay': 'no relay takes these events',
  'relay-stalled': 'a relay publishes nothing',
  'other-cluster': 'the database is a copy',
  'no-queue': 'no queue takes the topic',
  'broker-refuses': 'a queue is full or forbidden',
  unconfirmed: 'the broker does not confirm',
  'no-consumer': 'no consumer takes these messages',
  'no-handler': 'a type or version lacks its handler',
  'handler-fails': 'a consumer throws',
  'handler-hangs': 'a consumer does not return',
  'key-stopped': 'messages wait for an earlier one',
  blocking: 'a transaction holds a needed lock',
  'left-open': 'a transaction is idle or old',
  'transaction-hangs': 'a handler keeps its transaction open',
  'read-only': 'the server takes no writes',
  'commits-lost': 'a fail-over or restore lost commits',
  'server-check': 'claims wait for the check of a new server',
  paused: 'an operator has paused this work',
  'purge-overdue': 'expired rows pile up',
  'schedule-late': 'a tick has not started',
  'schedule-shared': 'two processes disagree on a schedule',
  'ticks-missed': 'ticks got no job',
  'not-captured': 'Debezium had no slot or publication',
  'connector-stopped': 'Debezium does not read',
  'work-hangs': 'a process reports a slow handler',
  'queue-unread': 'a queue has no consumer',
  'queue-stalled': 'a Kafka offset does not move',
  'queue-shared': 'different consumers read one queue',
  'records-skipped': 'Kafka records may have been missed',
  'dead-letters': 'the broker has given up messages',
}

export const STATE_LINES: string = Object.entries(MEANINGS)
  .map(([state, meaning]) => `  ${state.padEnd(17)}  ${meaning}`)
  .join('\n')
