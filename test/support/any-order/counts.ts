/** A subscriber that throws at times, and the check of its events against the history. */
import type { LiveOnce } from '../../../src/index.ts'
import type { MemoryTx } from '../../../tools/memory/store/index.ts'
import type { Case } from './case.ts'
import { type History, idOf } from './history.ts'
import type { Life } from './network.ts'

const THROWS_EACH = 5

export function subscribe(once: LiveOnce<MemoryTx>, life: Life, { events }: History): void {
  once.subscribe((event) => {
    if (!life.isDead) events.push(event)
    if (events.length % THROWS_EACH === 0) throw new Error('the subscriber fails')
  })
}

/** A process that dies takes events with it, so after a crash only too many are a fault. */
export function* wrongCounts(played: Case, history: History): Iterable<string> {
  yield* wrongMessages(history)
  yield* wrongJobs(history)
  if (played.listeners !== undefined) return
  const confirms = history.publications.filter(({ isConfirmed }) => isConfirmed).length
  const published = history.events.reduce(
    (sum, { event, count = 0 }) => sum + (event === 'relay.published' ? count : 0),
    0,
  )
  if (published > confirms || (published < confirms && !history.hasCrashed))
    yield `${published} of ${confirms} published`
}

function* wrongMessages(history: History): Iterable<string> {
  const subjectsOf = (name: string) =>
    history.events.flatMap(({ event, name: by, id }) => (event === name && by !== 'listener:mail' ? `${by} ${id}` : []))
  const committed = history.facts('applied').map(({ by, body }) => `${by} ${idOf(body.number)}`)
  const applied = subjectsOf('consumer.applied')
  if (new Set(applied).size < applied.length) yield 'a message is applied twice'
  for (const one of [...applied, ...subjectsOf('consumer.duplicate')]) {
    if (!committed.includes(one)) yield `${one} is not committed`
  }
  const reported = [...applied, ...subjectsOf('consumer.unresolved')]
  for (const one of committed) if (!reported.includes(one) && !history.hasCrashed) yield `${one} has no event`
}

function* wrongJobs(history: History): Iterable<string> {
  const events = history.events.filter(({ event }) => event.startsWith('job.'))
  for (const id of new Set([...events.flatMap((one) => one.id ?? []), ...history.outcomes.keys()])) {
    const own = events.filter((one) => one.id === id)
    const ends = own.filter(({ durationMs }) => durationMs !== undefined).length
    const starts = history.startsOf(id).length
    if (ends > history.claimsOf(id) || (ends < starts && !history.hasCrashed)) {
      yield `${id} has ${ends} ends after ${history.claimsOf(id)} claims and ${starts} starts`
    }
    const outcomes = own.flatMap(({ event }) => /^job\.(succeeded|rejected)$/.exec(event)?.[1] ?? []).join()
    if (outcomes !== '' && outcomes !== history.outcomes.get(id)) yield `${id} has the outcomes ${outcomes}`
    const takeovers = own.filter(({ event }) => event === 'job.takenOver').length
    const fences = history.takeovers.get(id) ?? []
    const begun = history.startsOf(id).filter(({ fence = 0n }) => fences.includes(fence)).length
    if (takeovers > fences.length || takeovers < begun) yield `${id} has ${takeovers} of ${fences.length} takeovers`
  }
}
