/**
 * The files and lines at which work has failed.
 *
 * @module
 */

import type { Cause, Story } from '../../tools/console/protocol.ts'
import { RevealButton } from '../acts/reveal.tsx'
import { linkToItems } from '../data/place.ts'
import { number, visible } from '../parts/format.ts'
import { Card } from '../parts/layout.tsx'
import { StoryLink } from './timeline-children.tsx'

/** Each link leads to the rows of one place, and to the acts on them. */
export function Places({ filter, places = {} }: Pick<Cause, 'filter' | 'places'>) {
  return Object.entries(places)
    .sort(([, one], [, other]) => other - one)
    .map(([place, count]) => (
      <div key={place}>
        <span class="muted">{number(count)} failed at </span>
        <a href={linkToItems({ ...filter, error: `at ${place}` })}>
          <code>{visible(place)}</code>
        </a>
      </div>
    ))
}

/** It may be that of another job or message of the timeline. */
export function LastError({ operation, entries, next }: Story) {
  const failed = [...entries, ...next].filter(({ place }) => place !== undefined)
  const last = failed.findLast(({ id }) => id === operation?.id) ?? failed.at(-1)
  if (last?.place === undefined) return null
  const of = last.part === 'delivery' ? 'message' : 'operation'
  const name = last.name ?? 'The handler'
  const isOther = of === 'operation' && last.id !== operation?.id
  return (
    <Card title="Last error" actions={<RevealButton of={of} id={last.id} label="Read error…" />}>
      <div class="card-body">
        <p>
          {isOther ? <StoryLink id={last.id} name={name} /> : visible(name)} failed at{' '}
          <code>{visible(last.place)}</code>
        </p>
        <p class="muted">
          An operator can read its message and stack if <code>createOnce</code> has <code>errorDetails: true</code>.
        </p>
      </div>
    </Card>
  )
}
