/**
 * The children of a parent by state, with a link to each one that needs a person.
 *
 * @module
 */

import type { TimelineParent } from '../../src/admin/timeline/parents.ts'
import { linkTo, linkToStory } from '../data/place.ts'
import { number, visible } from '../parts/format.ts'
import { Notice } from '../parts/layout.tsx'
import { State } from '../parts/states.tsx'

export function ChildrenOf({ parent, shownId }: { readonly parent: TimelineParent; readonly shownId: string }) {
  const { id, name = 'operation', summary, needPerson, unlisted, unread } = parent
  const count = needPerson.length + unlisted
  const attention = <a href={linkTo('attention')}>Attention</a>
  return (
    <Notice tone={count > 0 ? 'warn' : 'plain'}>
      <h2>
        Children
        {id !== shownId && (
          <>
            {' '}
            of <StoryLink id={id} name={name} />
          </>
        )}
        : {summary}
      </h2>
      {count > 0 && (
        <>
          <p>
            {number(count)} {count === 1 ? 'needs' : 'need'} a person:
          </p>
          <ul class="children">
            {needPerson.map((child) => (
              <li key={child.id}>
                <State state={child.state} /> <StoryLink id={child.id} name={child.kind} />
              </li>
            ))}
          </ul>
        </>
      )}
      {unlisted > 0 && (
        <p>
          Find {number(unlisted)} more under {attention}.
        </p>
      )}
      {unread > 0 && (
        <p>
          The children of {number(unread)} of them were not read. {attention} has all stuck work.
        </p>
      )}
    </Notice>
  )
}

export function StoryLink({ id, name }: { readonly id: string; readonly name: string }) {
  return (
    <a href={linkToStory({ id })}>
      {visible(name)} <code title={id}>{id.slice(0, 8)}</code>
    </a>
  )
}
