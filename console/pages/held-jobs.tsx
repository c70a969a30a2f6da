/**
 * Held jobs: the kinds and scopes that wait for a limit. They are no problem, so they stand below those.
 *
 * @module
 */

import type { HeldJobs } from '../../src/contracts/store/job/limits.ts'
import { linkToStory } from '../data/place.ts'
import { scopeParts } from '../parts/format.ts'
import { Card, Name } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'

const TITLE = 'Jobs that wait for a limit'

export function Held({ rows, atMs }: { readonly rows: readonly HeldJobs[]; readonly atMs: number }) {
  const cause = ({ cause, running, call }: HeldJobs) =>
    ({
      'per-scope': `${running} running, as many as perScope allows`,
      rate: 'The next turn of its rate',
      'retry-after': `Retry-After (${call})`,
    })[cause]
  const end = ({ endsInMs }: HeldJobs) =>
    endsInMs === undefined ? 'When a job ends' : <Time atMs={atMs + endsInMs} as="clock" />
  return (
    <Card title={TITLE}>
      <Table
        label={TITLE}
        rows={rows}
        keyOf={(row) => `${row.kind} ${row.scope} ${row.cause}`}
        columns={[
          ['Kind', ({ kind }) => <Name text={kind} />],
          ['Scope', ({ scope }) => (scope === undefined ? 'All' : <Name text={scopeParts(scope).join(' / ')} />)],
          ['Cause', cause, 'wide'],
          ['Ends', end, 'tight'],
          ['Actions', ({ id }) => id && <a href={linkToStory({ id })}>Open job</a>, 'actions'],
        ]}
      />
    </Card>
  )
}
