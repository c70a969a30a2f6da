/**
 * The figures above a timeline: how often the request came, and what became of each call.
 *
 * @module
 */

import type { MoneyCall, OrderMoney } from '../../src/admin/order-money.ts'
import type { TimelineEntry } from '../../src/admin/timeline/entry.ts'
import { counted, number, visible } from '../parts/format.ts'
import type { Tone } from '../parts/layout.tsx'

interface Figure {
  readonly label: string
  readonly value: string
  readonly note: string
  readonly tone: Tone
}

export const REPEATS: readonly string[] = ['repeated', 'mismatch', 'busy', 'refused', 'replaced']

const CALLS_MAX = 6
const RESULTS: Readonly<Record<string, readonly [string, Tone]>> = {
  applied: ['Took effect', 'good'],
  refused: ['Refused', 'plain'],
  givenUp: ['Given up', 'plain'],
  notApplied: ['Not applied', 'plain'],
  inDoubt: ['In doubt', 'warn'],
}

const total = (entries: readonly TimelineEntry[]) => entries.reduce((sum, { count = 1 }) => sum + count, 0)

export function Summary({
  entries,
  money,
}: {
  readonly entries: readonly TimelineEntry[]
  readonly money: readonly OrderMoney[]
}) {
  const judged = money.flatMap((order) => order.calls)
  const figures = [...arrivals(entries), ...calls(entries, judged), ...problems(entries), ...messages(entries)]
  if (figures.length === 0) return null
  return (
    <dl class="figures">
      {figures.map(({ label, value, note, tone }) => (
        <div class={tone}>
          <dt>{visible(label)}</dt>
          <dd>
            <strong>{value}</strong>
            <small>{note}</small>
          </dd>
        </div>
      ))}
    </dl>
  )
}

function arrivals(entries: readonly TimelineEntry[]): Figure[] {
  const first = entries.find(({ part }) => part === 'request' || part === 'run')
  if (first === undefined) return []
  const repeats = entries.filter(
    ({ id, part, event }) => id === first.id && part === first.part && REPEATS.includes(event),
  )
  const [again, replayed] = [total(repeats), total(repeats.filter(({ event }) => event === 'repeated'))]
  const refused = again > replayed ? `, ${number(again - replayed)} refused` : ''
  const note = again === 0 ? 'with this key' : `${number(replayed)} replayed${refused}`
  const label = first.part === 'request' ? 'The request came' : 'It was called'
  return [{ label, value: counted(again + 1, 'time'), note, tone: again > 0 ? 'repeat' : 'plain' }]
}

function calls(entries: readonly TimelineEntry[], judged: readonly MoneyCall[]): Figure[] {
  const begun = entries.filter(({ part, event }) => part === 'call' && event === 'called')
  return begun.slice(0, CALLS_MAX).map(({ id, name }) => {
    const own = entries.filter((entry) => entry.part === 'call' && entry.id === id && entry.name === name)
    const sent = total(own.filter(({ event }) => event.startsWith('called')))
    const [value, tone] = RESULTS[own.findLast(({ event }) => event in RESULTS)?.event ?? ''] ?? ['Resolved', 'info']
    const figure = {
      label: `The call ${name}`,
      value,
      note: `sent ${sent === 1 ? 'once' : counted(sent, 'time')}`,
      tone,
    }
    const paid = judged.filter((call) => call.operation === id && call.effect === name && call.result === 'applied')
    if (paid.some(({ isRepeated }) => isRepeated))
      return { ...figure, value: 'Took effect', note: 'one of several payments for its order', tone: 'bad' }
    return paid.length > 0 && paid.every(({ extra }) => extra)
      ? { ...figure, value: 'Took effect', note: `although it is recorded as ${value.toLowerCase()}`, tone: 'warn' }
      : figure
  })
}

function problems(entries: readonly TimelineEntry[]): Figure[] {
  const kinds = [
    ['unaccounted', 'Unaccounted calls', 'the recorded result lacks them'],
    ['crashed', 'Crashes', 'a process died or stalled'],
    ['failed', 'Failed attempts', 'the handler threw'],
  ] as const
  return kinds.flatMap(([code, label, note]) => {
    const count = total(entries.filter(({ event, isFailure }) => (isFailure ? 'failed' : event) === code))
    return count === 0 ? [] : { label, value: number(count), note, tone: 'bad' }
  })
}

function messages(entries: readonly TimelineEntry[]): Figure[] {
  const deliveries = (code: string) => total(entries.filter(({ part, event }) => part === 'delivery' && event === code))
  const events = new Set(entries.filter(({ part }) => part === 'event' || part === 'delivery').map(({ id }) => id)).size
  const [applied, skipped, stopped] = [deliveries('applied'), deliveries('repeated'), deliveries('quarantined')]
  const notes = [
    `${number(applied)} applied`,
    skipped > 0 && `${counted(skipped, 'duplicate')} skipped`,
    stopped > 0 && `${number(stopped)} in quarantine`,
  ]
  const note = notes.filter(Boolean).join(', ')
  return events === 0 ? [] : [{ label: 'Events', value: number(events), note, tone: stopped > 0 ? 'bad' : 'plain' }]
}
