/**
 * Stored schedules: those of `kind.schedule`, by kind and customer.
 *
 * @module
 */

import type { ListedSchedule } from '../../src/domain/job/kind-schedules.ts'
import { scopeOf, useFilter } from '../data/filter.ts'
import { linkTo, type Parameters } from '../data/place.ts'
import { useRead } from '../data/read.ts'
import { Text } from '../parts/fields.tsx'
import { number, span, visible } from '../parts/format.ts'
import { Answered, Badge, Empty, Name, Page } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'

const POLL_MS = 5_000

export function SchedulesPage({ kind, scope, after }: Parameters) {
  const typed = { kind, scope }
  const loaded = useRead('schedules', { kind, scope: scopeOf(scope), after }, POLL_MS)
  const next = loaded.answer?.after
  const actions = (
    <>
      {after && <a href={linkTo('schedules', typed)}>First page</a>}
      {next && (
        <a class="button" href={linkTo('schedules', { ...typed, after: next })}>
          Next page
        </a>
      )}
    </>
  )
  return (
    <Page title="Stored schedules" about="The command unschedule removes one by its id." actions={actions}>
      <div class="card">
        <Filter key={JSON.stringify(typed)} given={typed} />
        <Answered loaded={loaded}>
          {({ schedules }) =>
            schedules.length === 0 ? <Empty icon="search" title="No schedule matches" /> : <Rows rows={schedules} />
          }
        </Answered>
      </div>
    </Page>
  )
}

function Rows({ rows }: { readonly rows: readonly ListedSchedule[] }) {
  const jobsOf = ({ key, kind, scope }: ListedSchedule) => (
    <a href={linkTo('jobs', { kind, scope: JSON.stringify(scope), state: 'succeeded' })}>
      <Name text={key} />
    </a>
  )
  const times = ({ cron, timeZone = 'UTC', everyMs = 0, isEnded }: ListedSchedule) =>
    isEnded ? 'ended' : cron === undefined ? `every ${span(everyMs)}` : visible(`${cron} ${timeZone}`)
  const trouble = ({ missed, failure }: ListedSchedule) => (
    <>
      {missed > 0 && <Badge tone="warn">{number(missed)} missed</Badge>} {failure && visible(failure)}
    </>
  )
  return (
    <Table
      label="Stored schedules"
      rows={rows}
      keyOf={({ id }) => id}
      columns={[
        ['Key', jobsOf],
        ['Kind', ({ kind }) => <Name text={kind} />],
        ['Scope', ({ scope }) => <Name text={JSON.stringify(scope)} />],
        ['Times', times],
        ['Next', ({ nextAtMs }) => nextAtMs !== null && <Time atMs={nextAtMs} />, 'tight'],
        rows.some(({ missed, failure }) => missed > 0 || failure) && ['Trouble', trouble, 'wide'],
        ['Id', ({ id }) => <Name text={id} />],
      ]}
    />
  )
}

function Filter({ given }: { readonly given: Parameters }) {
  const { field, submit } = useFilter('schedules', given)
  return (
    <form class="card-body fields" aria-label="Filter" onSubmit={submit}>
      <Text label="Kind" {...field('kind')} />
      <Text label="Customer or scope" {...field('scope')} />
      <button type="submit">Filter</button>
    </form>
  )
}
