/**
 * Jobs: all jobs by kind, state and customer, also healthy and finished ones.
 *
 * @module
 */

import type { JobsFilter, ListedJob } from '../../src/admin/search/list-jobs.ts'
import type { WithSubjects } from '../../tools/console/protocol.ts'
import { ActButton, ResolveButton } from '../acts/act.tsx'
import { BulkButton } from '../acts/bulk.tsx'
import { scopeOf, useFilter } from '../data/filter.ts'
import { linkTo, linkToStory, type Parameters } from '../data/place.ts'
import { useRead } from '../data/read.ts'
import { Choice, Text } from '../parts/fields.tsx'
import { visible } from '../parts/format.ts'
import { Answered, Badge, Empty, Name, Page } from '../parts/layout.tsx'
import { State, Why } from '../parts/states.tsx'
import { OrderOf } from '../parts/subject.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'

const STATES: Readonly<Record<NonNullable<JobsFilter['state']>, string>> = {
  processing: 'Waiting or running',
  due: 'Due',
  running: 'Running',
  retrying: 'Retrying',
  delayed: 'Delayed',
  waiting: 'In a wait or sleep',
  unknown: 'Result unknown',
  parked: 'Parked',
  succeeded: 'Succeeded',
  rejected: 'Rejected',
}
/** A filter that few jobs match reads thousands of rows each time. */
const POLL_MS = 5_000

export function JobsPage({ state = 'processing', kind, scope, after }: Parameters) {
  const typed = { state, kind, scope }
  const chosen = { kind, scope: scopeOf(scope) }
  const loaded = useRead('jobs', { ...chosen, state: state as JobsFilter['state'], after }, POLL_MS)
  const { after: next, kinds = [] } = loaded.answer ?? {}
  const filter = { of: 'operations', waiting: state === 'processing', ...chosen } as const
  const actions = (
    <>
      {state === 'parked' && kind && <BulkButton act="redrive" filter={filter} />}
      {(filter.waiting ? (kind ?? scope) : state === 'parked' && kind) && <BulkButton act="cancel" filter={filter} />}
      <a href={linkTo('schedules', { kind, scope })}>Stored schedules</a>
      {after && <a href={linkTo('jobs', typed)}>First page</a>}
      {next && (
        <a class="button" href={linkTo('jobs', { ...typed, after: next })}>
          Next page
        </a>
      )}
    </>
  )
  return (
    <Page title="Jobs" about="A job whose key is encrypted or no longer stored shows its id." actions={actions}>
      <div class="card">
        <Filter key={JSON.stringify(typed)} given={typed} kinds={kinds} />
        <Answered loaded={loaded}>
          {({ jobs, money, subjects }) =>
            jobs.length === 0 ? (
              <Empty icon="search" title={next ? 'None among these rows. Try the next page' : 'No job matches'} />
            ) : (
              <Jobs jobs={jobs} money={money} subjects={subjects} />
            )
          }
        </Answered>
      </div>
    </Page>
  )
}

function Jobs({ jobs, money, subjects }: { readonly jobs: readonly ListedJob[] } & WithSubjects) {
  const has = (member: keyof ListedJob) => jobs.some((job) => job[member] !== null)
  const name = ({ id, key }: ListedJob) => (
    <a href={linkToStory({ id })}>
      <Name text={key ?? id} />
    </a>
  )
  // The order of a refund says more than its own reference, which is often the id of a payment.
  const order = ({ id, reference }: ListedJob) =>
    money.some(({ label, operations }) => label !== '' && operations.includes(id)) ? (
      <OrderOf money={money} id={id} />
    ) : (
      <Name text={reference} />
    )
  const kindOf = ({ id, kind }: ListedJob) => (
    <>
      <Name text={kind} /> {visible(subjects.find((one) => one.id === id)?.eventType ?? '')}
    </>
  )
  const badges = ({ state, cancelled, wait }: ListedJob) => (
    <>
      {wait ? (
        <Badge>{`${wait.for === 'signal' ? 'waits for' : wait.looks ? 'waits in' : 'sleeps in'} ${wait.name}`}</Badge>
      ) : (
        <State state={state} />
      )}{' '}
      {cancelled && <Badge>aborted</Badge>}
    </>
  )
  const redrive = ({ id, state, dueAtMs, wait }: ListedJob) => {
    if (state === 'unknown') return <ResolveButton id={id} subjects={subjects} />
    if (wait) return wait.for === 'signal' && <ActButton act={{ act: 'signal', id, name: wait.name }} />
    const isDelayed = state !== 'due' && dueAtMs !== null
    return (isDelayed || state === 'parked') && <ActButton act={{ act: 'redrive', id, isDelayed }} />
  }
  return (
    <Table
      label="Jobs"
      rows={jobs}
      keyOf={({ id }) => id}
      columns={[
        [has('key') ? 'Key' : 'Id', name],
        (has('reference') || money.some(({ label }) => label)) && ['Order', order],
        ['Kind', kindOf],
        ['Scope', ({ scope }) => <Name text={scope} />],
        ['State', badges, 'tight'],
        jobs.some(({ why }) => why) && ['Why', ({ why }) => <Why why={why} />, 'wide'],
        has('dueAtMs')
          ? ['Due', ({ dueAtMs }) => dueAtMs !== null && <Time atMs={dueAtMs} />, 'tight']
          : ['Created', ({ createdAtMs }) => <Time atMs={createdAtMs} />, 'tight'],
        ['Actions', redrive, 'actions'],
      ]}
    />
  )
}

function Filter({ given, kinds }: { readonly given: Parameters; readonly kinds: readonly string[] }) {
  const { field, submit } = useFilter('jobs', given)
  return (
    <form class="card-body fields" aria-label="Filter" onSubmit={submit}>
      <Choice label="State" options={Object.entries(STATES)} {...field('state')} />
      <Text label="Kind" suggestions={kinds} {...field('kind')} />
      <Text label="Customer or scope" {...field('scope')} />
      <button type="submit">Filter</button>
    </form>
  )
}
