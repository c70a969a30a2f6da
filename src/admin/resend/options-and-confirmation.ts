/**
 * Confirmation of a resend: the options, the confirmation and the words that events of the history and dead letters share.
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { nowOf } from '../../domain/operation/optional-store-methods.ts'
import { processes } from '../../domain/process/read.ts'
import { duration } from '../../shared/format-duration.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, flagOf } from '../actor-and-reason.ts'
import {
  BATCH_LIMIT_OPTIONS,
  type BatchLimits,
  type BulkProgress,
  batchLimitsOf,
  type PaceOptions,
} from '../bulk/batch-loop.ts'

export interface ResendOptions extends Act, PaceOptions {
  /** Also sends events whose marks a consumer may have forgotten, and which it would then apply twice. Default false. */
  readonly override?: boolean | undefined
}

/** `total` counts the events that can be sent. `refused` has the others. */
export interface ResendReport extends BulkProgress {
  readonly stopped: boolean
  /** Sentences for a person, on each refusal and the next step. The wording may improve. */
  readonly notices: readonly string[]
}

export interface Resending {
  readonly limits: BatchLimits
  /** Undefined if it is not known. */
  readonly retentionMs: number | undefined
  /** @param createdAtMs - Undefined if it is not known. */
  needsOverride(createdAtMs: number | undefined): boolean
}

const REFUSED: Readonly<Record<string, string>> = {
  atMostOnce: 'they are sent at most once',
  erased: 'they were erased',
  unreadable: 'they cannot be decrypted. Use a `once` that has their key',
  alreadySent: 'they were sent again for this reason before. To send them once more, give another reason',
  notFound: 'they are not there, or another run has taken them',
  busy: 'another process had locked them. Run this again',
}

export async function resendingOf(where: string, engine: Engine<unknown>, options: ResendOptions): Promise<Resending> {
  checkAct(options)
  refuseUnknownOptions(where, options, ['actor', 'reason', 'override', ...BATCH_LIMIT_OPTIONS])
  const limits = batchLimitsOf(where, options)
  const override = flagOf(`${where} override`, options.override)
  const retentionMs = override ? Number.POSITIVE_INFINITY : await shortestRetentionMs(engine)
  const isYoung = (atMs: number) => nowOf(engine.store) - atMs < (retentionMs ?? -Infinity)
  return { limits, retentionMs, needsOverride: (atMs) => !override && (atMs === undefined || !isYoung(atMs)) }
}

/** The stored marks cannot say it: a consumer whose marks have all expired has left no trace. */
async function shortestRetentionMs({ horizons, store }: Engine<unknown>): Promise<number | undefined> {
  const defined = [...horizons.stated.values()].filter(({ takesMessages }) => takesMessages)
  if (defined.length === 0) return undefined
  const names = new Set(defined.map(({ entryPoint }) => entryPoint))
  const running = (await processes(store)).flatMap(({ parts }) => parts)
  const isUndefined = running.some(
    ({ part, name }) =>
      (part === 'consumer' && !names.has(`Consumer "${name}"`)) ||
      (part === 'listener' && !names.has(`Consumer "listener:${name}"`)),
  )
  return isUndefined ? undefined : Math.min(...defined.map(({ retentionMs }) => retentionMs))
}

export function refusalsOf({ retentionMs }: Resending, { refused }: Pick<BulkProgress, 'refused'>): string[] {
  const risk =
    retentionMs === undefined
      ? 'it is not known how long their consumers keep marks. Define all consumers and listeners on this `once`'
      : `they may be older than the marks of a consumer (${duration(retentionMs)}). Choose later events`
  const override = `${risk}, or accept that they may be applied twice, with --override`
  return Object.entries(refused).map(([answer, count]) => `${count} not sent: ${REFUSED[answer] ?? override}.`)
}
