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

/** It may be that of a job or message which the shown operation has started. */
export function LastError({ entries, next }: Story) {
  const last = [...entries, ...next].findLast(({ place }) => place !== undefined)
  if (last?.place === undefined) return null
  const of = last.part === 'delivery' ? 'message' : 'operation'
  return (
    <Card title="Last error" actions={<RevealButton of={of} id={last.id} label="Read error…" />}>
      <div class="card-body">
        <p>
          {visible(last.name ?? 'The handler')} failed at <code>{visible(last.place)}</code>
        </p>
        <p class="muted">
          An operator can read its message and stack if <code>createOnce</code> has <code>errorDetails: true</code>.
        </p>
      </div>
    </Card>
  )
}
