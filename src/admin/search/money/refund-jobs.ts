/**
 * Refund jobs: the key of such a job is the provider's id of its payment. Keys are not stored, so that id is hashed with each known kind.
 *
 * @module
 */

import type { OperationRow } from '../../../contracts/store/admin/finder.ts'
import type { Engine } from '../../../domain/operation/engine.ts'
import { uuidOf } from '../../../domain/operation/identity.ts'
import type { CallSearch } from '../calls.ts'
import { SAMPLE_ROWS, Search } from '../shared-state.ts'

export interface Payment {
  readonly providerId: string
  /** The first parts of the paying operation's scope. */
  readonly tenant: readonly string[]
}

const HASHES_MAX = 20_000

/** Each job with such a key, and its payment. It may have another purpose, such as a receipt. @param known - Kinds to try in any case. */
export async function jobsOfPayments<One extends Payment>(
  engine: Engine<unknown>,
  search: CallSearch,
  payments: readonly One[],
  known: ReadonlySet<string>,
): Promise<(readonly [OperationRow, One])[]> {
  if (payments.length === 0) return []
  const kinds = known.union(await likelyKinds(engine))
  const tried = new Map<string, One>()
  for (const payment of payments) {
    if (tried.size > HASHES_MAX) {
      search.unsearched.add('Refund jobs were searched only for the first payments.')
      break
    }
    for (const kind of kinds) {
      for (const scope of [[kind], [...payment.tenant, kind]]) tried.set(uuidOf(scope, payment.providerId), payment)
    }
  }
  const jobs = (await search.finder.operations([...tried.keys()])).filter(({ kind }) => kind !== undefined)
  return jobs.map((job) => [job, tried.get(job.id) as One])
}

async function likelyKinds(engine: Engine<unknown>): Promise<Set<string>> {
  const finder = await engine.store.finder?.()
  if (finder === undefined) return new Set()
  const sampled = (await finder.sampleScopes(SAMPLE_ROWS)).values.map((scope) => JSON.parse(scope) as string[])
  const workers = await new Search(engine, finder).namesOf('worker')
  return new Set([...workers, ...sampled.flatMap((parts) => parts.slice(-1))])
}
