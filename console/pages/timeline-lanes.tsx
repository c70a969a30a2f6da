/**
 * The drawing of a timeline: time runs down, and each part has a lane. Repeats, crashes and doubts differ in shape, colour and label.
 *
 * @module
 */

import { Fragment } from 'preact'
import type { TimelineEntry } from '../../src/admin/timeline/entry.ts'
import { linkToStory } from '../data/place.ts'
import { number, visible } from '../parts/format.ts'
import { Icon, type IconName } from '../parts/icon.tsx'
import { Badge, type Tone } from '../parts/layout.tsx'
import { dayOf, Time, withTimes } from '../parts/time.tsx'
import { REPEATS } from './timeline-summary.tsx'

type Look = readonly [icon: IconName, tone: Tone, label?: string]

const LANES = {
  request: 'Request',
  run: 'Run',
  job: 'Job',
  call: 'Call',
  event: 'Event',
  delivery: 'Delivery',
  act: 'Person',
}

const LOOKS: ReadonlyMap<string, Look> = new Map(
  Object.entries<Look>({
    crashed: ['bolt', 'bad', 'Crash'],
    inDoubt: ['question', 'warn', 'In doubt'],
    unaccounted: ['alert', 'bad', 'Extra call'],
    quarantined: ['alert', 'bad', 'Quarantine'],
    parked: ['alert', 'bad', 'Parked'],
    calledAgain: ['repeat', 'repeat', 'Repeat'],
    failed: ['cross', 'bad'],
    stepFailed: ['cross', 'bad'],
    refused: ['cross', 'plain'],
    givenUp: ['cross', 'plain'],
    rejected: ['cross', 'plain'],
    succeeded: ['check', 'good'],
    applied: ['check', 'good'],
    opened: ['check', 'info'],
    started: ['play', 'info'],
    retried: ['play', 'info'],
    called: ['call', 'info'],
    added: ['message', 'info'],
  }),
)

/** Ids and provider keys within a sentence. */
const ID = /(\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b)/

function lookOf({ part, event }: TimelineEntry): Look {
  if (part === 'act') return ['person', 'info']
  if (part !== 'call' && REPEATS.includes(event))
    return ['repeat', 'repeat', event === 'repeated' ? 'Repeat' : 'Refused repeat']
  return LOOKS.get(event) ?? ['dot', 'plain']
}

export function Lanes({ entries, shownId }: { readonly entries: readonly TimelineEntry[]; readonly shownId: string }) {
  const parts = [...new Set([...Object.keys(LANES), ...entries.map(({ part }) => part)])]
  const lanes = parts.filter((lane) => entries.some(({ part }) => part === lane))
  let day = ''
  return (
    <div class="lanes">
      <div class="entry lane-names" aria-hidden="true">
        <span class="when" />
        {lanes.map((lane) => (
          <span class="lane">{LANES[lane as keyof typeof LANES] ?? lane}</span>
        ))}
      </div>
      <ol>
        {entries.map((entry, at) => {
          const { atMs, part, count } = entry
          const [icon, tone, label] = lookOf(entry)
          const isNewDay = atMs !== undefined && day !== dayOf(atMs)
          if (isNewDay) day = dayOf(atMs)
          return (
            <Fragment key={at}>
              {isNewDay && <li class="day">{day}</li>}
              <li class={`entry ${tone} ${label === undefined ? '' : 'labelled'}`}>
                <span class="when">{atMs !== undefined && <Time atMs={atMs} as="clock" />}</span>
                {lanes.map((lane) => (
                  <span class={lane === part ? 'lane here' : 'lane'}>
                    {lane === part && (
                      <span class="disc">
                        <Icon name={icon} />
                      </span>
                    )}
                  </span>
                ))}
                <p>
                  {label && (
                    <Badge tone={tone}>
                      {label}
                      {count !== undefined && count > 1 && ` ×${number(count)}`}
                    </Badge>
                  )}{' '}
                  {withLinks(visible(entry.text), entries, shownId)}
                </p>
              </li>
            </Fragment>
          )
        })}
      </ol>
    </div>
  )
}

/** The id of another operation or message of the timeline leads to its page, which has its own acts and data. */
export function withLinks(text: string, entries: readonly TimelineEntry[], shownId: string) {
  return text.split(ID).map((id, at) => {
    if (at % 2 === 0) return withTimes(id)
    const part = entries.find((entry) => entry.id === id)?.part
    if (part === undefined) return <code>{id}</code>
    const short = <code title={id}>{id.slice(0, 8)}</code>
    const link = linkToStory(part === 'event' || part === 'delivery' ? { messageId: id } : { id })
    return id === shownId ? short : <a href={link}>{short}</a>
  })
}
