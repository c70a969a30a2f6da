/**
 * Hit money: the calls of each hit, and the money of their orders.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import type { StoredFacts } from '../../domain/payment/facts.ts'
import { decimalOf } from '../minor-unit-conversion.ts'
import { linksOf } from '../stored-links.ts'
import type { CallSearch } from './calls.ts'
import { moneyOf } from './money/money.ts'
import type { Hit, HitCall } from './query.ts'
import { ifAllowed } from './shared-state.ts'

const CALLS_MAX = 5_000
const LEVELS_MAX = 3
const JOBS_MAX = 25

export async function withMoney(engine: Engine<unknown>, search: CallSearch, hits: readonly Hit[]): Promise<Hit[]> {
  const ids = hits.map(({ id }) => id)
  const rows = Map.groupBy(await search.withFacts(ids, CALLS_MAX), ({ operation }) => operation)
  const jobs = new Map<string, readonly string[]>()
  for (const id of ids)
    if (!rows.has(id)) jobs.set(id, (await ifAllowed(new Set(), 'links', () => jobsOf(engine, search, id))) ?? [])
  const all = await moneyOf(engine, [...ids, ...[...jobs.values()].flat()], search.unsearched)
  return hits.map((hit) => {
    const own = new Set([hit.id, ...(jobs.get(hit.id) ?? [])])
    const money = all.filter(({ calls, operations }) => calls.length > 0 && operations.some((id) => own.has(id)))
    const judged = money.flatMap(({ calls }) => calls).filter(({ operation }) => operation === hit.id)
    const calls = rows.get(hit.id)?.map(({ effect, state, atMs, text }): HitCall => {
      const { reference, amount, currency } = JSON.parse(text) as StoredFacts
      const decimal = amount === undefined ? undefined : decimalOf(amount, currency ?? '')
      const same = judged.filter((call) => call.effect === effect)
      const { result } = same.find((call) => call.result === 'applied') ?? same.at(-1) ?? {}
      const isRepeated = same.some((call) => call.isRepeated)
      return { effect, state, atMs, reference, amount: decimal, currency, result, isRepeated }
    })
    calls?.sort((one, other) => one.atMs - other.atMs)
    return { ...hit, ...(calls && { calls }), ...(money.length > 0 && { money }) }
  })
}

/** A request has no call of its own if its job pays. */
async function jobsOf({ store }: Engine<unknown>, search: CallSearch, first: string): Promise<string[]> {
  const inspector = await store.inspector?.()
  const found: string[] = []
  let level = [first]
  for (let depth = 0; depth < LEVELS_MAX; depth++) {
    const next: string[] = []
    for (const id of level) {
      const lineage = await inspector?.lineage?.(id)
      for (const link of lineage === undefined ? [] : linksOf(lineage).links)
        if (link.part === 'job') next.push(link.id)
    }
    level = next.slice(0, JOBS_MAX - found.length)
    if (level.length < next.length)
      search.unsearched.add(`The money of only ${JOBS_MAX} jobs of an operation was checked.`)
    found.push(...level)
  }
  return found
}
