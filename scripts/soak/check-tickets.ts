/**
 * Compares the outcomes of tickets with the provider's ledger and the application's notes, checks the listener's notes, and
 * finds the paths that a run has not reached. Pure.
 */
import { FAILING, refundOf } from './names.ts'
import type { Note } from './stores/application.ts'
import type { AskedTicket } from './tickets.ts'

export interface TicketFacts {
  /** `outcome`: `succeeded`, or the code of the rejection. `waits`: its job is stored and unfinished. */
  readonly tickets: readonly (AskedTicket & { readonly outcome: string | undefined; readonly waits?: boolean })[]
  /** How often the provider has applied each reference. */
  readonly effects: ReadonlyMap<string, number>
  /** Oldest first. */
  readonly notes: readonly Note[]
  /** The last number that was committed for each ordering key. */
  readonly committed: ReadonlyMap<string, number>
  /** The store or the broker still has messages. */
  readonly messagesWait: boolean
  /** Jobs whose worker was lost while they were prefetched; undefined if the store never prefetches. */
  readonly lostPrefetched: number | undefined
}

export function checkTickets(facts: TicketFacts): readonly string[] {
  const seats = new Map<string, string>()
  for (const { key, seat } of facts.notes) if (seat) seats.set(key, `${seats.get(key) ?? ''} ${seat}`.trim())
  return [
    ...facts.tickets.flatMap((ticket) => checkTicket(ticket, seats.get(ticket.key) ?? '', facts)),
    ...checkEvents(facts),
  ]
}

function checkTicket(
  ticket: TicketFacts['tickets'][number],
  seat: string,
  { effects }: TicketFacts,
): readonly string[] {
  const { key, payload, cancel, outcome } = ticket
  const [charges = 0, refunds = 0] = [effects.get(key), effects.get(refundOf(key))]
  if (charges > 1 || refunds > 1) return [`I10: ticket ${key} has ${charges} charges and ${refunds} refunds`]
  if (ticket.isGivenUp) return [`I12: the start or the cancel of ticket ${key} got no answer`]
  if (ticket.waits) return [`I12: ticket ${key} has no outcome`]
  if (outcome === undefined) return [`I2: ticket ${key} was started and is not there`]
  const found: string[] = []
  const own = payload.end === 'soldOut' ? 'SOLD_OUT' : 'succeeded'
  // A job that compensates already keeps its own rejection.
  const isAccepted = cancel === 'cancelled' || cancel === 'cancelling'
  const allowed = isAccepted ? ['CANCELLED', ...(own === 'SOLD_OUT' ? [own] : [])] : [own]
  if (cancel === 'notFound' || !allowed.includes(outcome)) {
    found.push(`I3: ticket ${key} is ${outcome}, and the answer to its cancel was ${cancel ?? 'never asked for'}`)
  }
  const isSold = outcome === 'succeeded'
  // Only a cancel may end a ticket before one of its steps.
  const mayLack = outcome === 'CANCELLED'
  const isCharged = charges === Number(payload.pays !== undefined) || (mayLack && charges === 0 && seat === '')
  if (!isCharged || refunds !== (isSold ? 0 : charges)) {
    found.push(`I10: ticket ${key} is ${outcome}, with ${charges} charges and ${refunds} refunds`)
  }
  const due = isSold ? 'taken' : 'taken freed'
  if (seat !== (payload.takesSeat ? due : '') && !(mayLack && seat === '')) {
    found.push(`I1: ticket ${key} is ${outcome}, and its seat was: ${seat || 'never taken'}`)
  }
  return found
}

function checkEvents({ notes, committed, messagesWait }: TicketFacts): readonly string[] {
  const found: string[] = []
  const last = new Map<string, number>()
  for (const { key, event } of notes) {
    if (event === undefined) continue
    const before = last.get(key) ?? 0
    if (event.n !== before + 1) found.push(`I9: the listener applied ${key}#${event.n} after #${before}`)
    last.set(key, event.n)
  }
  for (const key of new Set([...committed.keys(), ...last.keys()])) {
    const [applied = 0, made = 0] = [last.get(key), committed.get(key)]
    const guarantee = messagesWait && applied < made ? 'I12' : 'I9'
    if (applied !== made)
      found.push(`${guarantee}: the listener ended at ${key}#${applied}, and #${made} was committed`)
  }
  return found
}

/** How often the run has taken each path. */
export function pathsOf({ tickets, effects, notes, lostPrefetched }: TicketFacts): Readonly<Record<string, number>> {
  const count = (code: string, refunds: number) =>
    tickets.filter(({ key, outcome }) => outcome === code && (effects.get(refundOf(key)) ?? 0) === refunds).length
  return {
    'refunds after a rejection': count('SOLD_OUT', 1),
    'refunds after a cancel': count('CANCELLED', 1),
    'cancels without a charge': count('CANCELLED', 0),
    ...(lostPrefetched !== undefined && { 'jobs lost while prefetched': lostPrefetched }),
    ...(lostPrefetched !== undefined && { 'jobs in batches': notes.filter(({ among = 0 }) => among > 1).length }),
    'seats of cancelled tours': notes.filter(({ key, seat }) => seat === 'freed' && key.startsWith('tour-')).length,
    'events in batches': notes.filter(({ event }) => event && event.among > 1).length,
    'events that failed for a while': notes.filter(({ event }) => event && event.attempt > FAILING.times).length,
  }
}
