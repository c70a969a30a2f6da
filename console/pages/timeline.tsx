/**
 * Timeline: one story from a request to its events, with the next steps and their acts.
 *
 * @module
 */

import { useEffect } from 'preact/hooks'
import type { Story } from '../../tools/console/protocol.ts'
import { ActButton } from '../acts/act.tsx'
import { RevealButton } from '../acts/reveal.tsx'
import { linkTo, type Parameters } from '../data/place.ts'
import { useRead } from '../data/read.ts'
import { scopeParts, visible } from '../parts/format.ts'
import { Icon } from '../parts/icon.tsx'
import { Answered, Badge, Card, Commands, Empty, Facts, Name, Page, Sentences } from '../parts/layout.tsx'
import { State } from '../parts/states.tsx'
import { Time } from '../parts/time.tsx'
import { LastError } from './error-places.tsx'
import { Money } from './money.tsx'
import { ChildrenOf } from './timeline-children.tsx'
import { Lanes, withLinks } from './timeline-lanes.tsx'
import { Summary } from './timeline-summary.tsx'

const REFUSALS = {
  unread: 'no caller has the rejection',
  read: 'a caller could read the rejection',
  'half-done': 'half done, so it cannot run again',
}

export function TimelinePage({ id, messageId = '' }: Parameters) {
  const loaded = useRead('story', id === undefined ? { messageId } : { id })
  const { operation, message, entries = [], acts = [] } = loaded.answer ?? {}
  const name = operation
    ? (operation.unfinished?.kind ?? entries.find((one) => one.id === operation.id)?.name)
    : message?.name
  const subject = operation ?? message
  // Attention links the number of an entry in the quarantine, which leads nowhere after an act.
  useEffect(() => {
    if (id === undefined && message && message.id !== messageId)
      location.replace(linkTo('timeline', { messageId: message.id }))
  }, [message?.id])
  const actions = subject && (
    <>
      <RevealButton of={operation ? 'operation' : 'message'} id={subject.id} topic={message?.name} />
      {acts.map((act) => (
        <ActButton key={act.act} act={act} />
      ))}
    </>
  )
  return (
    <Page
      title={name ? `Timeline of ${visible(name)}` : 'Timeline'}
      about={<Name text={subject?.id ?? id ?? messageId} />}
      actions={actions}
    >
      <Answered loaded={loaded}>{(story) => <Told {...story} />}</Answered>
    </Page>
  )
}

function Told(story: Story) {
  const { operation, message, parents, money, entries, next, unrecorded } = story
  const shownId = operation?.id ?? message?.id ?? ''
  const children = (isOwn: boolean) =>
    parents
      .filter(({ id }) => (id === shownId) === isOwn)
      .map((parent) => <ChildrenOf key={parent.id} parent={parent} shownId={shownId} />)
  // A timeline has only some of the children, so figures about their calls would mislead.
  const counted = entries.filter(
    ({ id, part }) => parents.length === 0 || id === shownId || !['job', 'call'].includes(part),
  )
  return (
    <>
      {entries.length === 0 ? (
        <div class="card">
          <Empty icon="search" title="Nothing is stored under this id">
            It never committed, it has expired, or it was removed.
          </Empty>
        </div>
      ) : (
        <>
          <Money money={money} />
          {children(true)}
          <About {...story} />
          {children(false)}
          <Summary entries={counted} money={money} />
          <LastError {...story} />
          {next.length > 0 && <Next {...story} />}
          <Card title="What happened">
            <Lanes entries={entries} shownId={shownId} />
          </Card>
        </>
      )}
      {unrecorded.length > 0 && (
        <details class="gaps muted" open={entries.length === 0}>
          <summary>What a timeline does not record ({unrecorded.length})</summary>
          <Sentences lines={unrecorded} />
        </details>
      )}
    </>
  )
}

function About({ operation, message, eventType }: Story) {
  if (operation === null) return message && <Facts facts={{ State: <State state={message.state} /> }} />
  const { state, scope, key, resource, output, unfinished, refused } = operation
  const [customer, ...rest] = scopeParts(scope)
  const reason = (unfinished ?? refused)?.reason
  const facts = {
    State: (
      <>
        <State state={state} /> {unfinished?.cancelled && <Badge>aborted</Badge>}
      </>
    ),
    Scope: (
      <>
        <a href={linkTo('search', { text: customer })}>{visible(customer ?? '')}</a> {visible(rest.join(' '))}
      </>
    ),
    'Event type': eventType && <Name text={eventType} />,
    Key: key && <Name text={key} />,
    Resource: resource && <Name text={resource} />,
    'Latest output': output && (
      <>
        <Time atMs={output.atMs} as="age" /> <RevealButton of="operation" id={operation.id} label="Read…" />
      </>
    ),
    Refused: refused && REFUSALS[refused.state],
    'Last reason': reason && visible(reason),
  }
  return <Facts facts={facts} />
}

function Next({ operation, message, entries, next }: Story) {
  const words = (text: string) => withLinks(text, entries, operation?.id ?? message?.id ?? '')
  const knownOf = (id: string, name: string | undefined) =>
    (id === operation?.id && operation.steps.find((step) => step.name === name)?.evidence?.known) || []
  return (
    <Card title="Next">
      <ul class="next">
        {next.map(({ id, part, event, name, text, atMs, providerKey, acts }) => {
          const needsPerson = event.startsWith('needs') || event === 'wasRefused' || event === 'hasOtherCode'
          return (
            <li key={`${id} ${event} ${name}`}>
              <span class={`disc ${needsPerson ? 'warn' : 'plain'}`}>
                <Icon name={needsPerson || part === 'act' ? 'person' : 'clock'} />
              </span>
              <div>
                <Sentences
                  lines={event === 'needsAccount' ? text.split(/ (?=The step |Undo or )/) : [text]}
                  words={words}
                />
                <div class="muted">
                  {providerKey && (
                    <p>
                      Provider key of {visible(name ?? '')}: <Name text={providerKey} />
                    </p>
                  )}
                  {part === 'call' && <Sentences lines={knownOf(id, name)} />}
                  {atMs !== undefined && <Time atMs={atMs} />}
                </div>
              </div>
              <div class="actions">
                {acts.map((act, at) => (
                  <ActButton key={act.act} act={act} isMain={needsPerson && at === 0} />
                ))}
              </div>
            </li>
          )
        })}
      </ul>
      <Commands texts={next.flatMap(({ commands = [] }) => commands)} />
    </Card>
  )
}
