/** The soak's checker of tickets and of the listener, on hand-made facts: it must find every violation, and nothing else. */
import { expect, test } from 'vitest'
import { checkTickets, pathsOf, type TicketFacts } from '../../../scripts/soak/check-tickets.ts'
import type { Ticket } from '../../../scripts/soak/tickets.ts'
import type { CancelAnswer } from '../../../src/index.ts'

const PAID: Ticket = { pays: 'keyed', takesSeat: true }
const SOLD_OUT: Ticket = { ...PAID, end: 'soldOut' }
const NOTHING: TicketFacts = {
  tickets: [],
  effects: new Map(),
  notes: [],
  committed: new Map(),
  messagesWait: false,
  lostPrefetched: 0,
}

/** @param done - Calls and steps that took effect. */
function ticket(payload: Ticket, outcome: string | undefined, done: string, cancel?: CancelAnswer): TicketFacts {
  const words = done.split(' ')
  const times = (word: string) => words.filter((one) => one === word).length
  return {
    ...NOTHING,
    tickets: [{ key: 'a', payload, outcome, ...(cancel && { cancel }) }],
    effects: new Map(Object.entries({ a: times('charge'), 'refund-a': times('refund') })),
    notes: words.filter((one) => one === 'taken' || one === 'freed').map((seat) => ({ key: 'a', seat })),
  }
}

const events = (...numbers: number[]): TicketFacts => ({
  ...NOTHING,
  notes: numbers.map((n) => ({ key: 'k', event: { n, attempt: 1, among: 1 } })),
  committed: new Map([['k', 3]]),
})

test.each<readonly [string, TicketFacts]>([
  ['a sale', ticket(PAID, 'succeeded', 'charge taken')],
  ['a job without steps', ticket({}, 'succeeded', '')],
  ['a cancel that came too late', ticket(PAID, 'succeeded', 'charge taken', 'decided')],
  ['a rejection that is undone', ticket(SOLD_OUT, 'SOLD_OUT', 'charge taken freed refund')],
  ['a cancel during a compensation', ticket(SOLD_OUT, 'SOLD_OUT', 'charge taken freed refund', 'cancelling')],
  ['a cancel before the charge', ticket(PAID, 'CANCELLED', '', 'cancelled')],
  ['a cancel between two steps', ticket(PAID, 'CANCELLED', 'charge refund', 'cancelling')],
  ['events in their order', events(1, 2, 3)],
])('nothing is wrong with %s', (_what, facts) => {
  expect(checkTickets(facts)).toEqual([])
})

test.each<readonly [string, string, TicketFacts]>([
  [
    'I12',
    'an unfinished ticket',
    { ...NOTHING, tickets: [{ key: 'a', payload: PAID, outcome: undefined, waits: true }] },
  ],
  ['I12', 'a last event that still waits', { ...events(1, 2), messagesWait: true }],
  ['I2', 'a ticket that is gone', ticket(PAID, undefined, 'charge')],
  ['I3', 'a sale after an accepted cancel', ticket(PAID, 'succeeded', 'charge taken', 'cancelling')],
  ['I3', 'a cancel that was called too late and took effect', ticket(PAID, 'CANCELLED', '', 'decided')],
  ['I3', 'a cancel that did not find its job', ticket(PAID, 'succeeded', 'charge taken', 'notFound')],
  ['I10', 'a sale without a charge', ticket(PAID, 'succeeded', 'taken')],
  ['I10', 'a sale with a refund', ticket(PAID, 'succeeded', 'charge taken refund')],
  ['I10', 'a cancel without its refund', ticket(PAID, 'CANCELLED', 'charge', 'cancelling')],
  ['I10', 'a refund without a charge', ticket(PAID, 'CANCELLED', 'refund', 'cancelling')],
  ['I10', 'two refunds', ticket(SOLD_OUT, 'SOLD_OUT', 'charge taken freed refund refund')],
  ['I10', 'two charges with two refunds', ticket(PAID, 'CANCELLED', 'charge charge refund refund', 'cancelling')],
  ['I1', 'a step that took effect twice', ticket(PAID, 'succeeded', 'charge taken taken')],
  ['I1', 'a sale without a seat', ticket(PAID, 'succeeded', 'charge')],
  ['I1', 'a refund that keeps the seat', ticket(PAID, 'CANCELLED', 'charge taken refund', 'cancelling')],
  ['I9', 'an event that was applied twice', events(1, 2, 2, 3)],
  ['I9', 'an event that overtook another', events(2, 1, 3)],
  ['I9', 'a last event that was not applied', events(1, 2)],
])('it sees %s: %s', (guarantee, _what, facts) => {
  expect(new Set(checkTickets(facts).map((violation) => violation.split(':')[0]))).toEqual(new Set([guarantee]))
})

test('a run with only sales and single events has reached no path', () => {
  const facts = { ...ticket(PAID, 'succeeded', 'charge taken'), notes: events(1, 2, 3).notes }
  expect(new Set(Object.values(pathsOf(facts)))).toEqual(new Set([0]))
})
