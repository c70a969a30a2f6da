/**
 * Event ids: a step that runs again after lost commits gives its events the same ids, so that inboxes drop them.
 *
 * As in ./child-keys.ts, an id depends on the content and on its number among equal events. With the position, a shifted list would give
 * one customer another's id.
 *
 * @module
 */

import type { JobRecord, Lease } from '../../../contracts/store/job/job-store.ts'
import { type FingerprintSecrets, ringOf } from '../../../fingerprint/stored.ts'
import { createHmac, hash } from '../../../shared/crypto.ts'
import { type EventIds, SHARED_ID_CHARS } from '../../outbox/message.ts'
import { PROGRESS_SCOPE } from '../../progress/stream-identity.ts'
import { marksOf, RUN_MARK, scopeMark } from '../../stored/causes.ts'
import { isTickKey } from '../naming/tick-key.ts'
import { inOrder } from './child-keys.ts'

export interface ClaimedRun {
  readonly lease: Lease & Pick<JobRecord, 'life'>
  /** The operation before this claim; undefined for the first claim, whose lease has `life`. */
  readonly job: JobRecord | undefined
  readonly key: string
}

/** Names this step of this run. A lost tick, or a job of a lost step, is started again at another time, so its starter names its run. */
export function nameOfStep({ job, key, lease }: ClaimedRun, step: string): string {
  const { parent, parentStartMs } = job?.family ?? {}
  // A refund may end with the marks of its payer.
  const marks = parent === undefined || parentStartMs !== undefined ? marksOf(job?.family) : []
  const isTick = isTickKey(key) && marks.at(-2) === scopeMark([PROGRESS_SCOPE])
  const starter = isTick || marks.at(-1)?.startsWith(RUN_MARK) ? marks.at(-1) : undefined
  // A store of the application names no run.
  const run = starter ?? job?.life ?? job?.startedAtMs ?? lease.life ?? lease.token
  return hash('sha256', JSON.stringify([lease.id, String(run), step]), 'hex').slice(0, 24)
}

/** For one try of a step's transaction. The database's name keeps apart the equal ticks of two databases with one broker. */
export function eventIdsOf(
  claimed: ClaimedRun,
  step: string,
  databaseName: string,
  secrets: FingerprintSecrets | undefined,
): EventIds {
  const ring = secrets && ringOf(secrets)
  const taken = new Set<string>()
  const counts = new Map<string, number>()
  return {
    take(content) {
      // Without a secret, an id would confirm a guess of an encrypted payload. That of the run's start outlasts a rotation.
      const secret = ring?.keys.get(claimed.job?.fingerprint.keyId ?? '') ?? ring?.current
      const text = hash('sha256', databaseName + nameOfStep(claimed, step) + JSON.stringify(content, inOrder), 'hex')
      const digest = secret === undefined ? text : createHmac('sha256', secret).update(text).digest('hex')
      for (let number = counts.get(digest) ?? 0; ; number++) {
        const id = uuidOf(claimed.lease.id.slice(0, SHARED_ID_CHARS) + hash('sha256', digest + number, 'hex'))
        if (taken.has(id)) continue
        taken.add(id)
        counts.set(digest, number + 1)
        return id
      }
    },
    giveBack(id) {
      if (taken.delete(id)) counts.clear()
    },
  }
}

/** It keeps version 4, which consumers may demand. By the last six digits, `step_doubt_events` tells it from a random one. */
function uuidOf(hex: string): string {
  const start = hex.slice(0, 24).replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-')
  return start + hash('sha256', start, 'hex').slice(0, 6)
}
