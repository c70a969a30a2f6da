/**
 * Pauses: the kinds, listeners and consumers that are paused or can be, each with its button.
 *
 * @module
 */

import type { Pausable, Pause } from '../../src/domain/standstill/pauses.ts'
import type { System } from '../../tools/console/protocol.ts'
import { ActButton } from '../acts/act.tsx'
import { span, visible } from '../parts/format.ts'
import { Badge, Name } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'

type Row = Pausable | Pause

const keyOf = ({ part, name }: Row) => `${part} ${name}`

export function pausablesOf({ processes, pauses = [] }: System): Row[] {
  const running = (processes ?? [])
    .flatMap(({ parts }) => parts)
    .flatMap(({ part, name, state }): Row[] => {
      if (part === 'worker') return [{ part: 'kind', name: name.replace(/^finish:/, '') }]
      // `once.inbox` is reported without a state, and does not obey.
      return state !== undefined && (part === 'listener' || part === 'consumer') ? [{ part, name }] : []
    })
  const rows = new Map([...running, ...pauses].map((row) => [keyOf(row), row]))
  return [...rows.values()].sort((one, other) => keyOf(one).localeCompare(keyOf(other)))
}

export function Pauses({ rows }: { readonly rows: readonly Row[] }) {
  return (
    <Table
      label="Pauses"
      rows={rows}
      keyOf={keyOf}
      columns={[
        ['What', (row) => <Name text={keyOf(row)} />],
        [
          'State',
          (row) => ('actor' in row ? <Badge tone="warn">paused {span(row.ageMs)} ago</Badge> : 'not paused'),
          'tight',
        ],
        [
          'Ends',
          (row) => 'actor' in row && (row.endsInMs === null ? 'until resumed' : `ends in ${span(row.endsInMs)}`),
          'tight',
        ],
        [
          'By',
          (row) =>
            'actor' in row && <span class="muted">{visible([row.actor, row.reason].filter(Boolean).join(': '))}</span>,
          'wide',
        ],
        [
          'Actions',
          (row) => <ActButton act={{ act: 'actor' in row ? 'resume' : 'pause', part: row.part, name: row.name }} />,
          'actions',
        ],
      ]}
    />
  )
}
