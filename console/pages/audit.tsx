/**
 * Audit: who did what and why, newest first.
 *
 * @module
 */

import type { AuditRow } from '../../tools/console/protocol.ts'
import { ActButton } from '../acts/act.tsx'
import { useFilter } from '../data/filter.ts'
import { linkTo, linkToStory, type Parameters } from '../data/place.ts'
import { useRead } from '../data/read.ts'
import { Choice, Text } from '../parts/fields.tsx'
import { number, visible } from '../parts/format.ts'
import { Answered, Badge, Empty, Name, Page } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'

const ACTS = [
  '',
  'resolve',
  'redrive',
  'discard',
  'cancel',
  'signal',
  'pause',
  'resume',
  'catchUp',
  'dismiss',
  'finish',
  'acceptChanged',
  'rerun',
  'close',
  'account',
  'accountRows',
  'undo',
  'read',
  'resend',
  'erase',
]

/** Each offer of an undo costs a dry run. */
const POLL_MS = 5_000

export function AuditPage({ actor, act, subject, after, each }: Parameters) {
  const filter = { actor, act, subject }
  const loaded = useRead('audit', { ...filter, after, isEach: each !== undefined }, POLL_MS)
  const older = loaded.answer?.after
  const pages = (
    <>
      {after && <a href={linkTo('audit', filter)}>Newest</a>}
      {older && (
        <a class="button" href={linkTo('audit', { ...filter, each, after: older })}>
          Older
        </a>
      )}
    </>
  )
  return (
    <Page title="Audit" about="Every act and every reading of data, newest first." actions={pages}>
      <div class="card">
        <Filter key={JSON.stringify(filter)} {...filter} />
        <Answered loaded={loaded}>
          {({ entries }) =>
            entries.length === 0 ? (
              <Empty
                icon="person"
                title={(actor ?? act ?? subject) === undefined ? 'No act is recorded yet' : 'No act matches'}
              />
            ) : (
              <Table
                label="Acts"
                rows={entries}
                keyOf={({ id, subject: about }) => id + about}
                columns={[
                  ['When', ({ atMs }) => <Time atMs={atMs} />, 'tight'],
                  ['Act', ({ act: name }) => <Badge>{visible(name)}</Badge>, 'tight'],
                  [
                    'What happened',
                    ({ text, bulk }) => visible(bulk ? `${number(bulk.count)} acts like this one: ${text}` : text),
                    'wide',
                  ],
                  ['Subject', (row) => <Subject {...row} />],
                  ['Actions', ({ undo }) => undo && <ActButton act={undo} />, 'actions'],
                ]}
              />
            )
          }
        </Answered>
      </div>
    </Page>
  )
}

function Subject({ actor, act, subject, about, bulk }: AuditRow) {
  if (bulk) return <a href={linkTo('audit', { actor, act, each: 'true', after: bulk.after })}>List them</a>
  return about ? <a href={linkToStory(about)}>Timeline</a> : <Name text={subject} />
}

function Filter(given: Parameters) {
  const { field, submit } = useFilter('audit', given)
  return (
    <form class="card-body fields" aria-label="Filter" onSubmit={submit}>
      <Text label="Person" {...field('actor')} />
      <Choice
        label="Act"
        options={[...new Set([...ACTS, given['act'] ?? ''])].map((name) => [name, name || 'any'])}
        {...field('act')}
      />
      <Text label="Id or consumer" {...field('subject')} />
      <button type="submit">Filter</button>
    </form>
  )
}
