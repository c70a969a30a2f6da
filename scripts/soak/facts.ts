/** Facts: the final state of the database, the provider and the broker. */
import { identify } from '../../src/domain/operation/identity.ts'
import { PROGRESS_SCOPE } from '../../src/domain/progress/stream-identity.ts'
import type { FakeProvider } from '../../tools/testing/provider/index.ts'
import type { Facts } from './check.ts'
import type { KeptFacts } from './check-kept.ts'
import type { TicketFacts } from './check-tickets.ts'
import type { Entry } from './history.ts'
import { DEADLY, SCOPE, TICKET } from './names.ts'
import type { Stored, StoreServer } from './stores/server.ts'
import type { AskedTicket } from './tickets.ts'
import type { AskedTour, Travellers } from './tours.ts'

/** Default of every outcome, milliseconds. */
const RETENTION_MS = 30 * 24 * 3_600_000

export async function factsOf(
  server: StoreServer,
  { orders, bookings, counters, projected }: Stored,
  provider: Pick<FakeProvider, 'effects'>,
  { arrivals, brokerMayHold }: Pick<Facts, 'arrivals'> & { readonly brokerMayHold: boolean },
): Promise<Facts> {
  const rows = new Map<string, string[]>()
  const add = (ref: string, outcome: string) => rows.set(ref, [...(rows.get(ref) ?? []), outcome])
  for (const { ref, id } of orders) add(ref, id)
  // The caller of a job only learns that it was accepted; the booking proves that it was done.
  for (const { ref, charge, isOfJob } of bookings) add(ref, isOfJob ? 'accepted' : charge)
  const effects = new Map<string, number>()
  for (const { reference } of provider.effects()) {
    if (reference !== undefined) effects.set(reference, (effects.get(reference) ?? 0) + 1)
  }
  const committed = new Map(counters.map(({ key, n }) => [key, n]))
  const stuck = await server.left()
  const messagesWait = brokerMayHold || stuck.some((line) => line.startsWith('message '))
  const jobWaits = (key: string) => isAmong(stuck, identify(SCOPE, key).id)
  return { rows, effects, stuck, committed, arrivals, projected, messagesWait, jobWaits }
}

function isAmong(stuck: readonly string[], id: string): boolean {
  return stuck.some((line) => line.startsWith(`operation ${id} `))
}

/** By id, `succeeded` or the code of the rejection. */
function outcomesIn({ outcomes }: Stored): Map<string, string> {
  return new Map(
    outcomes.map(({ id, state, outcome }) => [id, state === 'rejected' ? String(JSON.parse(outcome).code) : state]),
  )
}

export function toursOf(asked: Travellers['asked'], stored: Stored): AskedTour[] {
  const outcomes = outcomesIn(stored)
  return asked.map((tour) => ({ ...tour, outcome: outcomes.get(identify([tour.tenant, 'tour'], tour.id).id) }))
}

export function ticketsOf(
  asked: readonly AskedTicket[],
  stored: Stored,
  { effects, committed, stuck, messagesWait }: Facts,
): TicketFacts {
  const outcomes = outcomesIn(stored)
  const tickets = asked.map((ticket) => {
    const { id } = identify(TICKET, ticket.key)
    return { ...ticket, waits: isAmong(stuck, id), outcome: outcomes.get(id) }
  })
  return { tickets, effects, committed, messagesWait, notes: stored.notes, lostPrefetched: stored.lostPrefetched }
}

/** @param from - The database's clock before anything was stored. */
export async function keptOf(
  server: StoreServer,
  { outcomes, effects, unmarked, audit }: Stored,
  provider: Pick<FakeProvider, 'effects'>,
  history: readonly Entry[],
  from: number,
): Promise<KeptFacts> {
  const keys = new Map<string, string>()
  for (const entry of history) {
    if (entry.kind !== 'asked') continue
    // A job is the operation of its request and one of its own, under the same key.
    for (const scope of [[...SCOPE, entry.route], SCOPE]) keys.set(identify(scope, entry.key).id, entry.key)
  }
  const charges = new Map<string, string[]>()
  for (const { id, reference = '' } of provider.effects())
    charges.set(reference, [...(charges.get(reference) ?? []), id])
  // A cancelled ticket may have a refused charge; ./check-tickets.ts judges their calls.
  const tickets = new Set(outcomes.filter(({ scope }) => JSON.parse(scope)[0] === TICKET).map(({ id }) => id))
  const deadly = await server.deadly()
  return {
    // A consumer of Kafka notes its takeovers as chunks, whose records have a shorter retention.
    outcomes: outcomes
      .filter(({ scope }) => JSON.parse(scope)[0] !== PROGRESS_SCOPE)
      .map(({ id, createdAt = from, expiresAt }) => ({ key: keys.get(id) ?? id, createdAt, expiresAt })),
    effects: effects
      .filter(({ id }) => !tickets.has(id))
      .map(({ id, state, result, settled }) => ({
        reference: keys.get(id) ?? id,
        state,
        charge: result === null ? undefined : (JSON.parse(result) as { readonly id?: string }).id,
        settled,
      })),
    charges,
    unmarked: unmarked.map((id) => `message ${id}`),
    from,
    to: await server.clock(),
    retentionMs: RETENTION_MS,
    deadly: { state: deadly?.state ?? 'gone', claims: deadly?.claims ?? 0, claimsMax: DEADLY.claimsMax },
    audit,
  }
}
