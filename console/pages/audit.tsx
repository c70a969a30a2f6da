/**
 * Audit: who did what and why, newest first.
 *
 * @module
 */

import type { AuditRow, WithSubjects } from '../../tools/console/protocol.ts'
import { ActButton } from '../acts/act.tsx'
import { useFilter } from '../data/filter.ts'
import { linkTo, linkToStory, type Parameters } from '../data/place.ts'
import { useRead } from '../data/read.ts'
import { Choice, Text } from '../parts/fields.tsx'
import { number, visible } from '../parts/format.ts'
import { Answered, Badge, Empty, Name, Page } from '../parts/layout.tsx'
import { SubjectOf } from '../parts/subject.tsx'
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
/** Enough to tell rows apart whose keys are no longer stored. */
const ID_CHARS = 8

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
          {({ entries, ...named }) =>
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
                  ['Subject', (row) => <Subject row={row} named={named} />, 'wide'],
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

function Subject({ row, named }: { readonly row: AuditRow; readonly named: WithSubjects }) {
  const { actor, act, about, bulk } = row
  return (
    <>
      {about !== undefined && 'id' in about && <SubjectOf named={named} id={about.id} />}
      <p>
        <Name text={ownNames(row)} />{' '}
        {bulk ? (
          <a href={linkTo('audit', { actor, act, each: 'true', after: bulk.after })}>List them</a>
        ) : (
          about && <a href={linkToStory(about)}>Timeline</a>
        )}
      </p>
    </>
  )
}

/** The stored subject is `OPERATION`, `OPERATION/CALL`, `OPERATION/SIGNAL`, `CONSUMER/MARK`, or one name. */
function ownNames({ act, subject, about }: AuditRow): string {
  if (about === undefined) return subject
  if ('id' in about)
    return [subject.slice(about.id.length + 1), about.id.slice(0, ID_CHARS)].filter(Boolean).join(' · ')
  const consumer = act.startsWith('inbox.') && subject.slice(0, Math.max(0, subject.lastIndexOf('/')))
  return [consumer, about.messageId].filter(Boolean).join(' · ')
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
