/**
 * Catch up: queues or dismisses the ticks that a schedule has listed as missed. Only a process that runs the schedule can make
 * their payloads, so that process starts the queued ones.
 *
 * @module
 */

import type { ProgressIdentity } from '../../contracts/store/stream-and-schedule-progress.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import type { ScopeInput } from '../../domain/operation/identity.ts'
import { advance } from '../../domain/progress/advance.ts'
import { progressOf } from '../../domain/progress/stream-identity.ts'
import { storedSchedules } from '../../domain/schedule/lateness.ts'
import { listedIn, sumOf } from '../../domain/schedule/listed-ticks.ts'
import { type Position, positionOf, type TickRange } from '../../domain/schedule/position.ts'
import { refuseNesting } from '../../domain/transaction/current-work.ts'
import { OnceError } from '../../shared/errors.ts'
import { describe, refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, type DryRunOptions, flagOf } from '../actor-and-reason.ts'
import { auditIn } from './audit-in-transaction.ts'
import { explain } from './read-state-for-notice.ts'
import { takeListedTicks } from './stored-schedules.ts'

export interface CatchUpReference {
  /** The name of the schedule, or the kind of stored schedules. */
  readonly schedule: string
  /** Only the schedule of this scope, or the stored ones of this tenant. Default: those of every scope. */
  readonly scope?: ScopeInput | undefined
}

export interface CatchUpOptions extends DryRunOptions {
  /** Takes the ticks off the list without a job, also those that are queued. Default false. */
  readonly dismiss?: boolean | undefined
}

export type CatchUpAnswer = 'queued' | 'dismissed' | 'notFound'

const WHERE = 'once.admin.catchUp'
/** A running schedule may move its position between the read and the write. */
const TRIES_MAX = 50
const NOTICES = {
  queued: 'The running schedule starts their jobs after its next check. They stay listed until then.',
  dismissed: 'They get no job.',
  notFound: 'No such schedule has missed ticks for this act. Those that are queued or too old can only be dismissed.',
}

export async function catchUp(
  engine: Engine<unknown>,
  reference: CatchUpReference,
  options: CatchUpOptions,
): Promise<CatchUpAnswer> {
  refuseNesting(WHERE)
  refuseUnknownOptions(WHERE, reference, ['schedule', 'scope'])
  const { schedule, scope } = reference
  if (typeof schedule !== 'string' || schedule === '') {
    throw new TypeError(`${WHERE}: schedule takes a name, got ${describe(schedule)}`)
  }
  checkAct(options)
  refuseUnknownOptions(WHERE, options, ['actor', 'reason', 'onNotice', 'dryRun', 'dismiss'])
  const act = { ...options, dismiss: flagOf('dismiss', options.dismiss), dryRun: flagOf('dryRun', options.dryRun) }
  const only = scope === undefined ? undefined : progressOf('schedule', scope, schedule).id
  const taken: TickRange[] = []
  for (const line of await storedSchedules(engine.store)) {
    const isMeant = line.name === schedule && (only ?? line.id) === line.id
    if (isMeant && listedIn(line.stored).length > 0) taken.push(...(await take(engine, line, act)))
  }
  const entry = act.dryRun ? undefined : { ...act, act: auditNameOf(act) }
  const stored = await takeListedTicks(engine, { kind: schedule, scope }, act.dismiss ? dismissed : queued, entry)
  for (const range of stored) taken.push(range)
  const done = act.dismiss ? 'dismissed' : 'queued'
  const answer = taken.length === 0 ? 'notFound' : done
  const found = taken.length === 0 ? [] : [`Ticks: ${textOf(taken)}.`]
  const next = act.dryRun && answer === done ? 'This was a dry run; nothing was changed.' : NOTICES[answer]
  await explain(engine, options, { answer }, async () => [...found, next])
  return answer
}

/** @returns the ranges that the act has changed. */
async function take(
  engine: Engine<unknown>,
  { id, scope, name }: ProgressIdentity,
  { actor, reason, dismiss, dryRun }: CatchUpOptions,
): Promise<readonly TickRange[]> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const record = await engine.store.progress.read(id)
    const stored = positionOf(record)
    if (stored === undefined) return []
    const { taken, position } = dismiss ? dismissed(stored) : queued(stored)
    if (taken.length === 0 || dryRun) return taken
    const entry = { act: auditNameOf({ dismiss }), subject: name, actor, reason }
    const work = async ({ tx }: { readonly tx: unknown }) => {
      await auditIn(engine, tx, entry, { id, ticks: textOf(taken) })
      return { position: JSON.stringify(position) }
    }
    const ended = await advance(engine, { id, scope, name }, record, work, { whenInProgress: 'wait' })
    if (ended === 'advanced') return taken
  }
  throw new OnceError('OPERATION_IN_PROGRESS', `${WHERE}: the schedule "${name}" keeps moving on`)
}

function auditNameOf({ dismiss }: Pick<CatchUpOptions, 'dismiss'>): string {
  return dismiss ? 'schedule.dismiss' : 'schedule.catchUp'
}

function dismissed(position: Position) {
  return { taken: listedIn(position), position: { ...position, missed: undefined, queued: undefined } }
}

function queued(position: Position) {
  const { taken = [], tooOld } = Object.groupBy(position.missed ?? [], ({ times }) => (times ? 'taken' : 'tooOld'))
  return { taken, position: { ...position, missed: tooOld, queued: [...(position.queued ?? []), ...taken] } }
}

function textOf(ranges: readonly TickRange[]): string {
  const { first, last, count, isCut } = sumOf(ranges)
  return `${count}${isCut ? ' or more' : ''} from ${first} to ${last}`
}
