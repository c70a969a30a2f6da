/**
 * `kind.follow`: the output of a job, and then its outcome.
 *
 * @module
 */

import { OnceError } from '../../../shared/errors.ts'
import { integerOption, refuseUnknownOptions } from '../../../shared/options.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { refuseNesting } from '../../transaction/current-work.ts'
import { newestRuns } from '../family/newest-runs.ts'
import type { JobReference, Naming } from '../naming/naming.ts'
import type { LeaseSettings } from '../options.ts'
import { readOutcomes } from '../step/read-outcomes.ts'
import { notStored } from '../wait/outcomes.ts'
import type { FollowEvent, FollowOptions } from './events.ts'
import { Feeds } from './feeds.ts'

const AFTER = { min: 0, max: Number.MAX_SAFE_INTEGER, default: 0 }

const feedsOfKind = /* @__PURE__ */ new WeakMap<LeaseSettings, Feeds>()

export async function* followJob<Tx, Result>(
  engine: Engine<Tx>,
  settings: LeaseSettings,
  naming: Naming,
  job: JobReference,
  options: FollowOptions = {},
): AsyncGenerator<FollowEvent<Result>, void> {
  const where = `${settings.kind}.follow`
  refuseNesting(where)
  refuseUnknownOptions(where, options, ['after', 'signal'])
  const after = integerOption(`${where} after`, options.after, AFTER)
  const { scope, key } = naming.ofReference(job)
  const feeds = feedsOfKind.getOrInsertComputed(settings, () => new Feeds(engine, settings.encryption?.ring))
  const follower = feeds.join(await feeds.latestRunOf(identify(scope, key).id))
  const { feed } = follower
  const gone = (id: string) => {
    throw notStored(settings.kind ?? '', id)
  }
  try {
    // A redrive gives a refused job a new run.
    await feed.shared('run', async () => {
      feed.id = (await newestRuns(engine.store.jobs.families, [feed.id], undefined))[0]?.id ?? feed.id
    })
    for await (const list of follower.lists(after, options.signal)) {
      for (const entry of list) {
        if (options.signal?.aborted === true) return
        yield entry.type === 'output' ? { ...entry, value: JSON.parse(entry.value) as unknown } : { ...entry }
      }
    }
    if (options.signal?.aborted === true) return
    // Of the run that was followed, although the key may have a newer one by now.
    const reading = { idOf: (id: string) => id, parent: undefined, onGone: gone }
    const [outcome] =
      (await feed.shared('outcome', () => readOutcomes<string, Result>(engine.store, settings, [feed.id], reading))) ??
      []
    if (outcome === undefined) throw waitsForPerson(settings, feed.id, feed.state === 'unknown')
    yield { type: 'end', ...structuredClone(outcome) }
  } finally {
    follower.leave()
  }
}

function waitsForPerson({ kind }: LeaseSettings, id: string, isUnknown: boolean): OnceError {
  return isUnknown
    ? new OnceError('OUTCOME_UNKNOWN', `The job ${id} of "${kind}" has a call that may or may not have taken effect`)
    : new OnceError('OPERATION_PARKED', `The job ${id} of "${kind}" waits for a person`)
}
