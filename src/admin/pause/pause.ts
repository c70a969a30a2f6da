/**
 * The flows of `once.admin.pause` and `resume`.
 *
 * @module
 */

import type { ControlStore } from '../../contracts/store/pauses-and-limits.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { controlOf, type Pausable, pausableOf, pausesIn } from '../../domain/standstill/pauses.ts'
import { integerOption, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { type Duration, millisecondsOf } from '../../shared/time-values.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { type ActOptions, checkAct } from '../actor-and-reason.ts'
import { knownNames } from '../known-names.ts'
import { explain } from '../repair/read-state-for-notice.ts'
import { notPausedLine, pauseLines, resumeLines, unknownLines } from './notices.ts'
import { type WaitingJobs, waitingJobs } from './waiting-jobs.ts'

/** The name that `once.define`, `once.listen` or `once.consumer` got. */
export type PauseReference = { readonly kind: string } | { readonly listener: string } | { readonly consumer: string }

export interface PauseOptions extends ActOptions {
  /** Milliseconds after which the pause ends by itself, at most 365 days. Default: it lasts until `resume`. */
  readonly forMs?: number | Duration | undefined
}

const PARTS = ['kind', 'listener', 'consumer'] as const
const NAME = /^[!-~]{1,110}$/
const FOR = { min: 1, max: 365 * 86_400_000, default: 0 }

export async function pause(
  engine: Engine<unknown>,
  reference: PauseReference,
  options: PauseOptions,
): Promise<'paused' | 'unknownName'> {
  const where = 'once.admin.pause'
  const target = targetOf(where, reference)
  checkAct(options)
  refuseUnknownOptions(where, options, ['actor', 'reason', 'onNotice', 'forMs'])
  const { actor, reason } = options
  const forMs = integerOption(`${where} forMs`, millisecondsOf(`${where} forMs`, options.forMs), FOR) || undefined
  const controls = await controlsOf(where, engine)
  await controls.pause(controlOf(target), forMs, { act: `${target.part}.pause`, actor, reason })
  const known = await knownNames(engine, target.part)
  const answer = known.includes(target.name) ? 'paused' : 'unknownName'
  const lines = async () =>
    answer === 'paused' ? pauseLines(target, forMs, await jobsOf(engine, target, options)) : unknownLines(target, known)
  await explain(engine, options, { answer }, lines)
  return answer
}

export async function resume(
  engine: Engine<unknown>,
  reference: PauseReference,
  options: ActOptions,
): Promise<'resumed' | 'notPaused'> {
  const where = 'once.admin.resume'
  const target = targetOf(where, reference)
  checkAct(options)
  refuseUnknownOptions(where, options, ['actor', 'reason', 'onNotice'])
  const { actor, reason } = options
  const controls = await controlsOf(where, engine)
  // Before the workers take them.
  const jobs = await jobsOf(engine, target, options)
  const wasPaused = await controls.resume(controlOf(target), { act: `${target.part}.resume`, actor, reason })
  const answer = wasPaused ? 'resumed' : 'notPaused'
  const lines = async () => (wasPaused ? resumeLines(jobs) : [notPausedLine(target, await pausesIn(engine.store))])
  await explain(engine, options, { answer }, lines)
  return answer
}

/** Only for the notice, so a failure must not stop the act. */
async function jobsOf(
  { store }: Engine<unknown>,
  { part, name }: Pausable,
  { onNotice }: ActOptions,
): Promise<WaitingJobs | undefined> {
  return part === 'kind' && onNotice !== undefined ? await waitingJobs(store, name).catch(() => undefined) : undefined
}

function targetOf(where: string, reference: PauseReference): Pausable {
  refuseUnknownOptions(where, reference, PARTS)
  const [part, another] = PARTS.filter((one) => Reflect.get(reference, one) !== undefined)
  if (part === undefined || another !== undefined) {
    throw new TypeError(`${where} takes exactly one of kind, listener and consumer`)
  }
  const name: unknown = Reflect.get(reference, part)
  if (typeof name !== 'string' || !NAME.test(name))
    throw new TypeError(`${where} ${part} takes a name, got ${shown(name)}`)
  return pausableOf({ part, name })
}

function controlsOf(where: string, { store }: Engine<unknown>): Promise<ControlStore> {
  if (store.controls === undefined)
    throw unsupportedByStore(new TypeError(`${where}: the store "${store.name}" has no pauses`))
  return store.controls()
}
