/**
 * Search: the box in the header, and the page of its hits.
 *
 * @module
 */

import { useEffect, useRef } from 'preact/hooks'
import type { Hit, HitCall } from '../../src/admin/search/query.ts'
import { linkTo, linkToStory, type Parameters, place } from '../data/place.ts'
import { refresh, useRead } from '../data/read.ts'
import { useShared } from '../data/shared.ts'
import { scopeParts, visible } from '../parts/format.ts'
import { Icon } from '../parts/icon.tsx'
import { Answered, Badge, Card, Empty, Facts, Gaps, Name, Page, Sentences } from '../parts/layout.tsx'
import { State } from '../parts/states.tsx'
import { OrderOf } from '../parts/subject.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { Money } from './money.tsx'

const REPEATED =
  'A marked call took effect more than once for one reference. Check at the provider whether that was meant.'

export function SearchBox() {
  const input = useRef<HTMLInputElement>(null)
  const { page, parameters } = useShared(place)
  const asked = page === 'search' ? parameters['text'] : undefined
  useEffect(() => {
    if (asked !== undefined && input.current !== null) input.current.value = asked
  }, [asked])
  useEffect(() => {
    // With a modifier, so that speech input and typing cannot set it off (WCAG 2.1.4).
    const onKey = (event: KeyboardEvent) => {
      if (event.key !== 'k' || !(event.ctrlKey || event.metaKey)) return
      event.preventDefault()
      input.current?.focus()
      input.current?.select()
    }
    addEventListener('keydown', onKey)
    return () => removeEventListener('keydown', onKey)
  }, [])
  const submit = (event: Event) => {
    event.preventDefault()
    const text = input.current?.value.trim()
    if (text === asked) refresh()
    location.hash = linkTo('search', { text })
  }
  return (
    <form role="search" class="search" onSubmit={submit}>
      <Icon name="search" />
      <input
        ref={input}
        type="search"
        aria-label="Search"
        placeholder="Order, charge id, customer, or any id"
        autocomplete="off"
        spellcheck={false}
      />
      <kbd>Ctrl K</kbd>
    </form>
  )
}

export function SearchPage({ text = '', after }: Parameters) {
  return (
    <Page title="Search" about={text === '' ? 'Type or paste into the box above.' : <Name text={text} />}>
      {text === '' ? <Examples /> : <Hits text={text} after={after} />}
    </Page>
  )
}

function Examples() {
  const facts = {
    "An order's reference": <Name text="order-4711" />,
    "The provider's id of a charge": <Name text="ch_…" />,
    'A customer with an order or a key': <Name text="acme order-4711" />,
    'A customer': <Name text="acme" />,
    'A reference from a response': <Name text="op_…" />,
    Also: "a provider's key, or the id of an operation or a message",
  }
  return (
    <Card title="What you can search for">
      <div class="card-body">
        <Facts facts={facts} />
      </div>
    </Card>
  )
}

function SearchLink({ text }: { readonly text: string | undefined }) {
  return text ? <a href={linkTo('search', { text })}>{visible(text)}</a> : null
}

function Call({ effect, state, reference, amount, currency, result, isRepeated }: HitCall) {
  const isCorrected = state !== 'done' && result === 'applied'
  return (
    <div>
      <span class="muted">{visible(effect)}</span> <SearchLink text={reference} />{' '}
      {amount && `${amount}\u00a0${currency} `}
      {isCorrected ? <Badge tone="warn">took effect</Badge> : state !== 'done' && <State state={state} />}
      {isRepeated && <Badge tone="bad">more than once</Badge>}
    </div>
  )
}

/** The scope of a job without a tenant is only its kind. */
function customerOf({ scope, name }: Hit): string | undefined {
  const [first, second] = scopeParts(scope)
  return second === undefined && first === name ? undefined : first
}

function Hits({ text, after }: { readonly text: string; readonly after: string | undefined }) {
  const linkOf = ({ type, id }: Hit) => linkToStory(type === 'message' ? { messageId: id } : { id })
  return (
    <Answered loaded={useRead('search', { text, after }, Infinity)}>
      {({ hits, money = [], summary, unsearched, after: next }) => (
        <>
          <Money money={money} />
          {hits.length === 0 ? (
            <div class="card">
              <Empty icon="search" title="Nothing found">
                <Sentences lines={[summary]} />
              </Empty>
            </div>
          ) : (
            <Card
              title="Matches"
              about={
                hits.some(({ calls }) => calls?.some(({ isRepeated }) => isRepeated))
                  ? `${summary} ${REPEATED}`
                  : summary
              }
              actions={
                next && (
                  <a class="button" href={linkTo('search', { text, after: next })}>
                    Older
                  </a>
                )
              }
            >
              <Table
                label="Matches"
                rows={hits}
                keyOf={({ type, id }) => type + id}
                columns={[
                  ['Name', (hit) => <a href={linkOf(hit)}>{visible(hit.name) || hit.type}</a>],
                  ['State', ({ state }) => <State state={state} />, 'tight'],
                  ['When', ({ atMs }) => <Time atMs={atMs} />, 'tight'],
                  ['Customer', (hit) => <SearchLink text={customerOf(hit)} />],
                  hits.some(({ calls, money }) => calls ?? money) && [
                    'Calls',
                    ({ calls, money = [] }) =>
                      calls?.map((call) => <Call key={call.effect} {...call} />) ??
                      money.map((order) => <OrderOf money={[order]} id={order.operations[0] ?? ''} />),
                    'wide',
                  ],
                  [
                    'Id',
                    ({ type, id }) => (
                      <>
                        <span class="muted">{type}</span> <Name text={id} />
                      </>
                    ),
                    'wide',
                  ],
                ]}
              />
            </Card>
          )}
          <Gaps title="Not searched" lines={unsearched} />
          {hits.length === 0 && <Examples />}
        </>
      )}
    </Answered>
  )
}
