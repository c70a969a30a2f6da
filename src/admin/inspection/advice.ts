/**
 * Advice: the meaning and the next step of each state of `standstills`. docs/reference/cli.md has the same states.
 *
 * @module
 */

import type { Standstill, StandstillState } from '../../contracts/store/admin/inspector.ts'
import type { FindingState } from '../../domain/standstill/finding.ts'
import type { Standstills, StateAdvice } from '../../domain/standstill/standstills.ts'
import { actCommand, command, inFull, type NextStep } from '../next-step.ts'
import {
  BOUNDED_CALL_STEP,
  COMPENSATED_FAILURE_STEP,
  callerStep,
  changedStep,
  finalStepAdvice,
  hasCompensatedFailure,
  hasOtherCode,
  isParkedByCall,
  isParkedByRefusal,
  isSecondRefund,
  REFUSED_CALL_STEP,
  redriveStep,
  refusedStep,
  resolveStep,
  secondRefundStep,
} from '../operation-advice.ts'
import { heldSteps } from '../parked-webhook-advice.ts'

/** States whose operations and messages `list` shows one by one, because an operator acts on each. */
type EntryState = 'unknown' | 'parked' | 'refused' | 'needs-caller' | 'unaccounted' | 'quarantined'

export const GROUP_STEPS: Record<Exclude<StandstillState, EntryState>, NextStep> = {
  'no-worker': [
    'No worker takes these jobs. Call once.work() in a process that defines this kind and version. If a worker runs, read its log: it is busy (raise concurrency), or gets no database connection, as when hanging handlers hold the pool',
  ],
  'job-fails': [
    'Workers retry these jobs until they are parked, and wait up to 12 hours for a provider. Fix the cause. To retry one at once',
    actCommand('redrive ID'),
  ],
  'job-hangs': [
    'These jobs do not end, while others wait for a worker. Check what their handler waits for, or raise concurrency',
    command('show ID'),
  ],
  'call-hangs': [
    'The provider gives no result, or the calling process has just died. Check the provider, and do not repeat the call by hand',
    command('show ID'),
  ],
  'hangs-after-call': [
    'A call has taken effect, and the handler has stored nothing since, or its process has just died. Check what it waits for, and that a route sends a response',
    command('show ID'),
  ],
  'call-fails': [
    'These calls failed without taking effect, and their callers got an error. Check the provider, and after 401 or 403 the API key',
    command('show ID'),
  ],
  'no-relay': [
    'No relay takes these events. If one runs, read its log: it cannot reach the broker, or gets no database connection. Otherwise call once.listen in your program, or',
    'await once.relay({ broker }).start()',
  ],
  'relay-stalled': [
    'A relay holds these events but publishes none: its broker is away, a transaction blocks it, or it has just died. Read its log',
  ],
  'other-cluster': [
    'This database is a copy, so its jobs, schedules and messages wait. If the original still runs, see reset-copy --help. After the restore of an older backup, follow docs/operate/restore.md. If this one replaces the original with every commit',
    actCommand('adopt'),
  ],
  'no-queue': [
    'No queue takes this topic. Bind a queue, or create the topic or queue that the warning of the relay names. If none needs it, add a listener; the relay retries. To retry one at once',
    actCommand('redrive ID --outbox'),
  ],
  'broker-refuses': [
    'Make room in the queue or correct the rights at the broker, and the relay retries. To retry one at once',
    actCommand('redrive ID --outbox'),
  ],
  unconfirmed: ['The broker does not confirm these events. Check the queues of this topic; the relay retries'],
  'no-consumer': [
    'No process takes these messages. Start the consumer or listener with this name. If it runs, read its log: it may get no database connection. For once.inbox, call drain on a schedule',
  ],
  'no-handler': [
    "The consumer has no handler for this type. Add one to handlers, or set otherTypes: 'ignore' if no version needs it. A listener has topics and retired instead",
  ],
  'handler-fails': ['The handler throws. Fix it; the consumer retries, and quarantines the message after attemptsMax'],
  'handler-hangs': [
    'The handler has not returned, or its process has just died. Check that process; the message is retried after handlerTimeoutMs or leaseMs',
  ],
  'key-stopped': ['Fix the message that they wait for, which another table explains. They then follow in their order'],
  blocking: [
    'Other sessions wait for its locks. End it in its program, or roll it back in psql',
    'select pg_terminate_backend(PID);',
  ],
  'transaction-hangs': [
    'A handler has not ended, and holds a connection of its pool. Check what it waits for, and that a route sends a response. The log of its program names it',
  ],
  'read-only': [
    'Nothing can be stored over this connection. If your program uses the same one, connect to the primary server or turn the setting off. Some providers turn it on when the disk is full',
  ],
  'left-open': [
    'It holds back its events, or keeps deleted rows from being removed. Commit it in its program, or roll it back in psql',
    'select pg_terminate_backend(PID);',
  ],
}

const COPY_ON_MONGO =
  'This database was restored or copied. If the original still publishes, run no relay here. After the restore of an older backup, follow docs/operate/restore.md. If this one replaces the original with every commit'

export const GROUP_STEPS_ON_MONGO: typeof GROUP_STEPS = {
  ...GROUP_STEPS,
  'other-cluster': [COPY_ON_MONGO, actCommand('adopt')],
}

export function lossStep(from = 'FROM', to = 'TO', possible = false): NextStep {
  const runbook = `all steps of docs/operate/restore.md, with the window from ${from} to ${to}`
  const accept = actCommand(`account --lost-until ${to}`)
  if (possible) {
    const cause = 'A standby was promoted, and no process could tell whether it had every commit. No call is in doubt'
    return [
      `${cause}. If it may have lagged, calls can repeat: stop the processes, and follow ${runbook}. To accept this entry`,
      accept,
    ]
  }
  return [
    `A fail-over or a restore has taken back the commits of this window. The calls that may have been made in it are put in doubt, but new rows can get the serial ids of lost ones. Follow ${runbook}. The first command skips your sequences, also while processes run; once is enough. The second repairs nothing: run it only after the last step, to accept the loss`,
    actCommand('restored --skip-sequences 1000000 --confirm'),
    accept,
  ]
}

export const FINDING_STEPS: Record<FindingState, NextStep> = {
  'commits-lost': lossStep(),
  'server-check': [
    'Jobs and events wait while a new server is checked for lost commits. The check waits up to 30 seconds for silent processes, and then puts jobs in doubt in batches. It needs no person, but a running worker or relay',
  ],
  paused: [
    'This work waits until its pause ends, and nothing fails. To end it now',
    actCommand('resume --kind NAME'),
    actCommand('resume --listener NAME'),
    actCommand('resume --consumer NAME'),
  ],
  'purge-overdue': [
    'Expired rows pile up. A process with a worker, relay, consumer or listener removes them, unless it has purge: false or its log says why it cannot. Without one, run this every few minutes',
    command('purge'),
  ],
  'schedule-late': [
    'A due tick has not been started. Start the schedule, or for stored schedules a worker of their kind; if it runs, read its log. To retire a schedule that you have removed, or to see the stored ones',
    command('retire NAME'),
    command('schedules --kind NAME'),
  ],
  'schedule-shared': [
    'This schedule waits, because a living process has it with another kind. A deploy ends that. If these are two services, give each its own schema',
  ],
  'ticks-missed': [
    "These ticks got no job, and their payloads may name periods that are not done. Start their jobs, or dismiss them. Queued ticks wait for a process that runs the schedule. To decide for future ticks, set the schedule's catchUp",
    actCommand('catch-up NAME'),
    actCommand('catch-up NAME --dismiss'),
  ],
  'no-handler': [
    'These jobs wait for a later time, and no running worker has their kind in their version. Deploy one before they are due: after a rollback the newer handler, and after a rename the former kind. A version that you have removed belongs in earlier',
  ],
  'work-hangs': [
    'A handler of this process has not ended. Its log names it. Check what it waits for, or restart the process: its work is then retried. If it is meant to take so long, raise its warnAfterMs',
  ],
  'queue-unread': [
    'No process reads this queue, or one of these topics. Start its consumer; if it runs, read its log. A consumer that you have removed on purpose leaves this list within 6 hours',
  ],
  'queue-stalled': [
    "A partition has unread records, and the group's offset does not move. Read the consumer's log. If it has no warning, look for a producer's open transaction with kafka-transactions.sh",
  ],
  'queue-shared': [
    'Consumers with different names read one queue or group, so each misses the messages that the others get. Give each name its own, then deliver the messages of that period again with their ids: marks skip the applied ones. On Kafka, reset the offsets of each group to when the sharing began. Elsewhere, resend needs a relay with history: true',
  ],
  'records-skipped': [
    'The broker has deleted records before this consumer read them, its offsets were moved past records, its topic was or may have been created again, or several records have inherited one id. Its log names the cause and the cure. After a new topic, reset the group to the oldest record. Otherwise send only those messages again that were not applied. This entry ends within 6 hours, and a cure does not end it sooner',
  ],
  'not-captured': [
    'Debezium had no slot or publication for these events, so they are kept. Start its connector, or set outbox.slotOn if it reads a standby. A process then inserts them again at its next check. If none has added events since its start',
    'await once.check()',
  ],
  'connector-stopped': [
    "Debezium does not read this slot, so events wait in the database's log, which grows. Read the status and the log of its connector, and restart it. Dropping the slot loses those events",
  ],
  'dead-letters': [
    "The broker has given up these messages, and no consumer gets them. Fix the cause, then put them back. Other brokers than RabbitMQ need their own tools: keep each message's id and headers, or it may be applied twice",
    actCommand('resend --dead-letters NAME'),
  ],
}

export const ACCOUNT_STEP: NextStep = [
  "Look at all calls of the operation first, because one may be the other's refund. A refund that has failed is still owed. Any other refund or reversal needs no undo, but check at the provider that no more was returned than was paid. Refund or accept the rest. Then close one call, one operation, or all calls of an effect that needs no refund",
  actCommand('account PROVIDER_KEY'),
  actCommand('account ID'),
  actCommand('account --all --effect NAME'),
]

export function quarantineStep(box: string): NextStep {
  const task = `Fix the cause and send the message ${box === 'inbox' ? 'to its consumer ' : ''}again, or delete it`
  return [task, actCommand(`redrive ID --${box}`), actCommand(`discard ID --${box}`)]
}

/** A group shows only the reason of its oldest operation, so the usual step stays. */
function parkedStep(standstills: readonly Standstill[]): NextStep {
  const reasons = standstills.filter(({ state }) => state === 'parked').map(({ first }) => first.lastError)
  const changed = reasons.some((reason) => hasOtherCode({ reason: reason ?? null })) ? [changedStep()] : []
  const refused = reasons.some((reason) => isParkedByRefusal({ reason: reason ?? null })) ? [REFUSED_CALL_STEP] : []
  const second = reasons.some((reason) => isSecondRefund({ state: 'parked', reason: reason ?? null }))
  const bounded = reasons.some((reason) => isParkedByCall({ state: 'parked', reason: reason ?? null }))
    ? [BOUNDED_CALL_STEP]
    : []
  const steps = [
    redriveStep(),
    ...changed,
    ...refused,
    ...bounded,
    ...(reasons.some((reason) => hasCompensatedFailure({ reason: reason ?? null })) ? [COMPENSATED_FAILURE_STEP] : []),
    ...finalStepAdvice(reasons),
    ...(second ? [secondRefundStep()] : []),
    ...heldSteps(reasons),
  ]
  return inFull([steps.map(([task]) => task).join('. '), ...new Set(steps.flatMap(([, ...commands]) => commands))])
}

/** One for each place and state that occurs. */
export function adviceFor({ standstills, findings = [] }: Standstills, storeName: string): StateAdvice[] {
  const advice = new Map<string, StateAdvice>()
  const loss = findings.find((finding) => finding.loss)?.loss
  for (const { of, state } of [...standstills, ...findings]) {
    const steps: Record<string, NextStep | undefined> = {
      ...(storeName === 'mongodb' ? GROUP_STEPS_ON_MONGO : GROUP_STEPS),
      ...FINDING_STEPS,
      'no-handler': (of === 'operations' ? FINDING_STEPS : GROUP_STEPS)['no-handler'],
      'commits-lost': lossStep(loss?.from ?? undefined, loss?.to, loss?.possible),
      unknown: inFull(resolveStep()),
      parked: parkedStep(standstills),
      refused: inFull(refusedStep()),
      'needs-caller': inFull(callerStep([{ kind: null }])),
      unaccounted: ACCOUNT_STEP,
      quarantined: quarantineStep(of),
    }
    const [text, ...commands] = steps[state] ?? []
    if (text !== undefined) advice.set(`${of} ${state}`, { of, state, text: `${text}.`, commands })
  }
  return [...advice.values()]
}
