/**
 * Message entries: where messages are and were, in plain words, for a timeline.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { isAmong, type Pause, pausesIn } from '../../domain/standstill/pauses.ts'
import { placeIn } from '../../domain/stored/failure-text.ts'
import { actSentence } from '../audit/sentence.ts'
import { act } from '../operation-advice.ts'
import { messageHits, type PlacedRow, type Whereabouts, whereabouts } from '../search/messages.ts'
import type { Hit } from '../search/query.ts'
import { Search } from '../search/shared-state.ts'
import { pauseText } from '../waiting-job-advice.ts'
import { resumeOf } from './commands.ts'
import type { Entries, TimelineEntry } from './entry.ts'

export interface MessageEntries extends Entries {
  readonly hits?: readonly Hit[]
}

type Said = Pick<TimelineEntry, 'event' | 'text' | 'atMs' | 'commands' | 'entryId' | 'place'>

const CAUSES: Readonly<Record<string, string>> = {
  returned: 'no queue takes its topic',
  refused: 'it was refused',
  unconfirmed: 'the broker did not confirm it',
  untried: 'its turn has not come',
  behind: 'earlier messages of its ordering key come first',
  redriven: 'it was redriven',
  invalid: 'the broker can never take it',
  undecodable: 'it cannot be read',
  poison: 'it crashes the relay',
  failed: 'the handler failed',
  'no-handler': 'the consumer has no handler for its type',
  claimed: 'an attempt has begun and has not ended',
  mismatch: 'its id came before with other content',
  expired: 'it is older than the marks, so it may be a repeat',
  exhausted: 'all attempts failed',
}

/** An id of which the store has no trace gets no entry. */
export async function messageEntries(engine: Engine<unknown>, messageIds: readonly string[]): Promise<MessageEntries> {
  if (messageIds.length === 0) return { entries: [], next: [], unrecorded: [] }
  const finder = await engine.store.finder?.()
  if (finder === undefined) {
    return { entries: [], next: [], unrecorded: [`The store "${engine.store.name}" cannot search for messages.`] }
  }
  const search = new Search(engine, finder)
  const { rows, acts } = await whereabouts(search, messageIds)
  const inOutbox = new Set(rows.filter(({ consumer }) => consumer === undefined).map(({ messageId }) => messageId))
  if (inOutbox.size < new Set(messageIds).size) {
    search.unsearched.add('A relay keeps the events that it has published only with its option history.')
  }
  const isWaiting = rows.some(({ place }) => place === 'waiting')
  const pauses = (isWaiting && (await search.ifAllowed('pauses', () => pausesIn(engine.store)))) || []
  // An event that was sent again has several rows.
  const added = new Map(rows.filter(({ consumer }) => consumer === undefined).map((row) => [row.messageId, row]))
  const entries = [
    ...[...added.values()].map((row) => entryOf(row, addedOf(row))),
    ...rows.flatMap((row) => pastOf(row, added.get(row.messageId)?.topic).map((said) => entryOf(row, said))),
    ...acts.map(actEntry),
  ]
  return {
    entries: entries.sort((one, other) => (one.atMs ?? Number.MAX_VALUE) - (other.atMs ?? Number.MAX_VALUE)),
    next: rows.flatMap((row) => nextOf(row, pauses).map((said) => entryOf(row, said))),
    unrecorded: [...search.unsearched],
    hits: messageHits({ rows, acts }),
  }
}

function entryOf({ messageId, consumer, topic }: PlacedRow, said: Said): TimelineEntry {
  return { part: consumer === undefined ? 'event' : 'delivery', id: messageId, name: consumer ?? topic, ...said }
}

function addedOf({ topic, createdAtMs, atMs }: PlacedRow): Said {
  return { event: 'added', atMs: createdAtMs ?? atMs, text: `The event ${topic} was added to the outbox.` }
}

/** @param sent - The event's topic, which a mark lacks. */
function pastOf(row: PlacedRow, sent: string | undefined): Said[] {
  const { atMs, topic } = row
  const who = whoOf(row)
  const received = { event: 'received', atMs: row.createdAtMs ?? atMs, text: `The ${who} received ${topic}.` }
  const quarantined = (text: string) => ({ event: 'quarantined', atMs, text: `${text}, because ${causeOf(row)}.` })
  switch (row.place) {
    case 'pending':
    case 'parked':
      return []
    case 'unsendable':
      return [quarantined(`The relay put the event ${topic} into quarantine`)]
    case 'published':
      return [{ event: 'published', atMs, text: `The relay published the event ${topic}.` }]
    case 'waiting':
      return [received]
    case 'quarantined':
      return [received, { ...quarantined(`The ${who} put the message into quarantine`), place: placeIn(row.lastError) }]
    case 'applied':
      return [
        { event: 'applied', atMs, text: `The ${who} applied the message${sent === undefined ? '' : ` ${sent}`}.` },
      ]
  }
}

function nextOf(row: PlacedRow, pauses: readonly Pause[]): Said[] {
  const { topic, reason, dueAtMs = 0 } = row
  // A row that sleeps until another one leaves has no time, or one that lies before its own.
  const atMs = dueAtMs < row.atMs || reason === 'no-handler' ? undefined : dueAtMs
  const forPerson = (target: string): Said => ({
    event: 'needsPerson',
    text: `The message ${topic} stays in quarantine. Fix the cause and redrive it, or discard it.`,
    commands: [`redrive ${target}`, `discard ${target}`].map(act),
  })
  switch (row.place) {
    case 'published':
    case 'applied':
      return []
    case 'pending':
      return [{ event: 'pending', text: `The event ${topic} waits in the outbox until a relay publishes it.` }]
    case 'parked':
      return [
        { event: 'parked', atMs, text: `The event ${topic} is parked, because ${causeOf(row)}. A relay retries it.` },
      ]
    case 'unsendable':
      return [forPerson(`${row.id} --outbox`)]
    case 'quarantined':
      return [{ ...forPerson(`${row.entryId} --inbox`), entryId: row.entryId }]
    case 'waiting': {
      const pause = pauses.find((one) => isAmong([one], { part: 'consumer', name: row.consumer ?? '' }))
      if (pause !== undefined) return [pausedOf(row, pause)]
      return [
        row.isClaimed === true
          ? {
              event: 'claimed',
              atMs,
              text: `The ${whoOf(row)} works on ${topic}. If its process has died, another retries.`,
            }
          : {
              event: 'waiting',
              atMs,
              place: placeIn(row.lastError),
              text: `The message ${topic} waits for the ${whoOf(row)}: ${causeOf(row)}.`,
            },
      ]
    }
  }
}

/** A paused consumer keeps its claims, so a claim does not show that its handler runs. */
function pausedOf(row: PlacedRow, pause: Pause): Said {
  const also = row.isClaimed === true ? 'a handler that has begun finishes' : !isUntried(row) && causeOf(row)
  const text = `The message ${row.topic} waits for the ${whoOf(row)}: ${pauseText(pause)}.${also ? ` Besides, ${also}.` : ''}`
  return { event: 'paused', text, place: placeIn(row.lastError), commands: [resumeOf(pause)] }
}

/** Each new row of a listener has the reason `behind`, also without an ordering key. Only a row that sleeps is known to follow another. */
function isUntried({ place, reason, dueAtMs = 0 }: PlacedRow): boolean {
  return place === 'waiting' && reason === 'behind' && dueAtMs > 0
}

function actEntry(entry: Whereabouts['acts'][number]): TimelineEntry {
  const { act: event, atMs, messageId, consumer } = entry
  const where = consumer === undefined ? '' : `At the ${whoOf(entry)}: `
  return { part: 'act', event, id: messageId, name: consumer, atMs, text: where + actSentence(entry) }
}

function whoOf({ consumer = '' }: Pick<PlacedRow, 'consumer'>): string {
  return consumer.startsWith('listener:') ? consumer.replace(':', ' ') : `consumer ${consumer}`
}

function causeOf(row: PlacedRow): string {
  const { reason = '', attempts = 0, lastError } = row
  const details = [attempts > 0 && `attempts: ${attempts}`, lastError && `last error: ${lastError}`].filter(Boolean)
  return `${CAUSES[isUntried(row) ? 'untried' : reason] ?? reason}${details.length === 0 ? '' : ` (${details.join(', ')})`}`
}
