/**
 * Messages and operations that are not finished: their causes, the rows of one cause, and the acts on one or all.
 *
 * @module
 */

import { useLayoutEffect, useRef } from 'preact/hooks'
import type { BulkItem } from '../../src/admin/bulk/bulk.ts'
import type { BulkFilter } from '../../src/admin/bulk/filter.ts'
import type { Cause, WithSubjects } from '../../tools/console/protocol.ts'
import { ActButton, ResolveButton } from '../acts/act.tsx'
import { BulkButton } from '../acts/bulk.tsx'
import { RevealButton } from '../acts/reveal.tsx'
import { subjectOf } from '../acts/running.tsx'
import { filterOf, linkToItems, linkToStory, type Parameters } from '../data/place.ts'
import { useRead } from '../data/read.ts'
import { number, placedError, visible } from '../parts/format.ts'
import { Answered, Badge, Card, Empty, Name, Page } from '../parts/layout.tsx'
import { causeOf, Why } from '../parts/states.tsx'
import { SubjectOf } from '../parts/subject.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { Places } from './error-places.tsx'

type Of = BulkFilter['of']

/** A redrive of other waiting rows would achieve nothing. */
const FAILING = ['job-fails', 'no-queue', 'broker-refuses', 'unconfirmed', 'handler-fails']
const REDRIVEN_SINGLY = [
  'parked',
  'shared-id',
  'other-secret',
  'other-type',
  'lost-final-step',
  'job-fails',
  'refused',
  'refused-call',
]
/** The heading and a first row need this much of the screen. */
const ROW_PX = 240
const BOXES = { inbox: 'At consumers', outbox: 'In the outbox' } as const

export function MessagesPage(parameters: Parameters) {
  const of = parameters['of'] === 'outbox' ? 'outbox' : 'inbox'
  const tabs = (
    <nav class="tabs" aria-label="Place of the messages">
      {(['inbox', 'outbox'] as const).map((box) => (
        <a key={box} href={linkToItems({ of: box })} aria-current={box === of ? 'page' : undefined}>
          {BOXES[box]}
        </a>
      ))}
    </nav>
  )
  return (
    <Page title="Messages" about="Messages in quarantine, and those that wait for another attempt." actions={tabs}>
      <Unfinished of={of} parameters={parameters} />
    </Page>
  )
}

export function OperationsPage(parameters: Parameters) {
  return (
    <Page title="Operations" about="Jobs that wait or run, and operations that have stopped.">
      <Unfinished of="operations" parameters={parameters} />
    </Page>
  )
}

function Unfinished({ of, parameters }: { readonly of: Of; readonly parameters: Parameters }) {
  const filter = filterOf(of, parameters)
  const isChosen = ({ filter: own }: Cause) =>
    filter.waiting !== undefined &&
    (filter.exact !== true || (filter.kind ?? filter.topic) === (own.kind ?? own.topic)) &&
    Object.entries(filter).every(
      ([name, value]) => name === 'error' || value === undefined || value === Reflect.get(own, name),
    )
  const loaded = useRead('causes', { of })
  const isPlaced = (loaded.answer ?? loaded.failure) !== undefined
  return (
    <>
      <Card title="By cause">
        <Answered loaded={loaded}>
          {({ causes, isCut }) =>
            causes.length === 0 && isCut ? (
              <Empty icon="info" title="Nothing was found, but not all rows could be read" />
            ) : causes.length === 0 ? (
              <Empty
                icon="check"
                title={of === 'operations' ? 'No job waits, and no operation has stopped' : 'No message waits here'}
              />
            ) : (
              <>
                <Table
                  label="Causes"
                  rows={causes}
                  keyOf={(one) => JSON.stringify(one.filter)}
                  isCurrent={isChosen}
                  columns={causeColumns()}
                />
                {isCut && (
                  <p class="card-body muted">
                    Only the first rows were counted, so a cause may be missing. A dry run counts all.
                  </p>
                )}
              </>
            )
          }
        </Answered>
      </Card>
      {filter.waiting !== undefined && <Rows filter={filter} after={parameters['after']} isPlaced={isPlaced} />}
    </>
  )
}

function causeColumns() {
  return [
    [
      'Cause',
      ({ filter, why }: Cause) => (
        <>
          <a href={linkToItems(filter)}>{causeOf(filter.cause ?? 'waiting', filter.of)}</a>
          <Why why={why} />
        </>
      ),
    ],
    ['State', ({ filter }: Cause) => <Shelf {...filter} />, 'tight'],
    [
      'What',
      ({ filter, filter: { kind, topic, consumer }, places }: Cause) => (
        <>
          <Name text={kind ?? topic} /> {consumer && <span class="muted">at {visible(consumer)}</span>}
          <Places filter={filter} places={places} />
        </>
      ),
      'wide',
    ],
    ['Count', ({ count, isCut }: Cause) => `${number(count)}${isCut ? '+' : ''}`, 'number'],
    ['Since', ({ oldestAtMs }: Cause) => <Time atMs={oldestAtMs} as="age" />, 'tight'],
    ['Actions', ({ filter }: Cause) => <BulkButtons filter={filter} />, 'actions'],
  ] as const
}

function Shelf({ of, waiting }: BulkFilter) {
  if (waiting === true) return <Badge tone="info">waiting</Badge>
  return <Badge tone="bad">{of === 'operations' ? 'stopped' : 'quarantined'}</Badge>
}

function BulkButtons({ filter }: { readonly filter: BulkFilter }) {
  const { of, waiting, kind, cause = '' } = filter
  const canRedrive = waiting === true ? FAILING.includes(cause) : !['mismatch', 'no-identity'].includes(cause)
  return (
    <>
      {canRedrive && <BulkButton act="redrive" filter={filter} />}
      {of !== 'operations' && <BulkButton act="discard" filter={filter} />}
      {of === 'operations' && cause !== 'refused' && <BulkButton act="cancel" filter={filter} />}
      {of === 'operations' && cause === 'refused' && <BulkButton act="account" filter={{ of, kind }} />}
    </>
  )
}

interface RowsProps {
  readonly filter: BulkFilter
  readonly after: string | undefined
  /** The causes above them have their height. */
  readonly isPlaced: boolean
}

function Rows({ filter, after, isPlaced }: RowsProps) {
  const { of } = filter
  const loaded = useRead('items', { filter, after })
  const next = loaded.answer?.after
  const card = useRef<HTMLDivElement>(null)
  const isDrawn = isPlaced && loaded.answer !== undefined
  useLayoutEffect(() => {
    const top = card.current?.getBoundingClientRect().top ?? 0
    if (isDrawn && (top < 0 || top > innerHeight - ROW_PX)) card.current?.scrollIntoView()
  }, [isDrawn, linkToItems(filter, after)])
  const pages = (
    <>
      {filter.error !== undefined && <BulkButtons filter={filter} />}
      {after && <a href={linkToItems(filter)}>First page</a>}
      {next && (
        <a class="button" href={linkToItems(filter, next)}>
          Next page
        </a>
      )}
    </>
  )
  const linkOf = ({ id, messageId = id }: BulkItem) => linkToStory(of === 'operations' ? { id } : { messageId })
  return (
    <div ref={card}>
      <Card title={subjectOf(filter).replace(/^./, (first) => first.toUpperCase())} actions={pages}>
        <Answered loaded={loaded}>
          {({ items, ...named }) =>
            items.length === 0 ? (
              <Empty
                icon={next ? 'search' : 'check'}
                title={next ? 'None among these rows. Try the next page' : 'None left'}
              />
            ) : (
              <Table
                label="Rows"
                rows={items}
                keyOf={({ id }) => id}
                columns={[
                  [
                    'Id',
                    (item) => (
                      <a href={linkOf(item)}>
                        <Name text={item.messageId ?? item.id} />
                      </a>
                    ),
                  ],
                  (filter.kind ?? filter.topic) === undefined && ['What', ({ name }) => <Name text={name} />],
                  of === 'operations' && ['Subject', ({ id }) => <SubjectOf named={named} id={id} hasKind />, 'wide'],
                  of === 'inbox' && filter.consumer === undefined && ['At', ({ consumer }) => <Name text={consumer} />],
                  filter.cause === undefined && ['Cause', ({ cause }) => causeOf(cause, of)],
                  items.some(({ waitingBehind }) => waitingBehind !== undefined) && [
                    'Waiting behind',
                    ({ waitingBehind }) => (waitingBehind === undefined ? '' : number(waitingBehind)),
                    'number',
                  ],
                  ['Since', ({ sinceMs }) => <Time atMs={sinceMs} />, 'tight'],
                  ['Last error', (item) => <span class="muted">{visible(placedError(item))}</span>, 'wide'],
                  ['Actions', (item) => <RowActs filter={filter} item={item} {...named} />, 'actions'],
                ]}
              />
            )
          }
        </Answered>
      </Card>
    </div>
  )
}

function RowActs({
  filter: { of, waiting },
  item,
  subjects,
}: { readonly filter: BulkFilter; readonly item: BulkItem } & WithSubjects) {
  const { id, messageId = id, cause } = item
  if (of === 'operations') {
    return (
      <>
        <ResolveButton id={id} subjects={subjects} />
        {REDRIVEN_SINGLY.includes(cause) && <ActButton act={{ act: 'redrive', id }} />}
        <ActButton act={{ act: cause === 'refused' ? 'accountForJob' : 'cancel', id }} />
      </>
    )
  }
  if (waiting === true) return <RevealButton of="message" id={messageId} topic={item.name} />
  return (
    <>
      <RevealButton of="message" id={id} topic={item.name} isEntry={of === 'inbox' || undefined} />
      <ActButton act={{ act: 'redriveMessage', box: of, id }} />
      <ActButton act={{ act: 'discardMessage', box: of, id }} />
    </>
  )
}
