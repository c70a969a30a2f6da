/**
 * The result of a comparison: its figures, and each difference with the act that mends it.
 *
 * @module
 */

import { useEffect, useRef } from 'preact/hooks'
import type { ComparedCall, DifferenceKind } from '../../src/admin/comparison/options-and-report-types.ts'
import type { Compared } from '../../tools/console/protocol.ts'
import type { Reading } from '../../tools/statement/read.ts'
import { ActButton } from '../acts/act.tsx'
import { linkToStory } from '../data/place.ts'
import { counted, number, visible } from '../parts/format.ts'
import { Badge, Card, Commands, Empty, Gaps, Name, Notice, Sentences } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { change, draft } from './statement-state.ts'

const KINDS: Readonly<Record<DifferenceKind, string>> = {
  twice: 'Charged twice',
  'failed-but-charged': 'Failed, but charged',
  amount: 'Another amount',
  missing: 'Missing at the provider',
  unknown: 'Unknown to us',
  'in-doubt': 'Call in doubt',
}

export function ReadingNotes({ skipped, notes }: Reading) {
  const left = Object.entries(skipped).map(([reason, count]) => `${reason}: ${number(count)}`)
  return (
    <Gaps
      title="About this file"
      lines={[...(left.length > 0 ? [`Skipped rows: ${left.join(', ')}.`] : []), ...notes]}
    />
  )
}

export function Differences({ compared, mended }: { readonly compared: Compared; readonly mended: readonly number[] }) {
  const { calls, rows, matched, total, differences, isInconclusive, notes, reading, csv, csvRows, command } = compared
  const { undecided = [] } = compared
  const isComplete = !isInconclusive && undecided.length === 0
  const top = useRef<HTMLDListElement>(null)
  // The button that has asked for them is further down.
  useEffect(() => top.current?.focus(), [compared])
  const figures = { 'Recorded calls': calls, 'Rows of the file': rows, Matched: matched, Differences: total }
  const download = total > 0 && (
    <button type="button" onClick={() => save(csv)}>
      Download {csvRows < total ? `the first ${number(csvRows)}` : 'all'} as CSV
    </button>
  )
  const onDone = (at: number) => (isDone: boolean) =>
    change({ mended: [...draft.value.mended.filter((one) => one !== at), ...(isDone ? [at] : [])] })
  return (
    <>
      <dl class="figures" ref={top} tabIndex={-1}>
        {Object.entries(figures).map(([label, value]) => (
          <div key={label} class={label === 'Differences' && total > 0 ? 'bad' : 'plain'}>
            <dt>{label}</dt>
            <dd>
              <strong>{number(value)}</strong>
            </dd>
          </div>
        ))}
      </dl>
      {compared.misread && <Notice tone="warn">{compared.misread}</Notice>}
      {reading.columns.amount === undefined && (
        <Notice tone="warn">No column was read as the amount, so amounts were not compared.</Notice>
      )}
      <Card
        title="Differences"
        about={total > differences.length && `The first of each kind, ${number(differences.length)} in all.`}
        actions={download}
      >
        {total === 0 ? (
          <Empty
            icon={isComplete ? 'check' : 'question'}
            title={
              isComplete
                ? 'No difference'
                : matched === 0
                  ? 'Nothing could be compared'
                  : 'Not everything could be checked'
            }
          >
            {matched > 0 && `${counted(matched, 'row')} matched. Calls outside of the period may still lack a row.`}
          </Empty>
        ) : (
          <Table
            label="Differences"
            rows={differences.map((difference, at) => ({ ...difference, at }))}
            keyOf={({ at }) => String(at)}
            columns={[
              [
                'Kind',
                ({ kind, at }) => <Badge tone={mended.includes(at) ? 'plain' : 'bad'}>{KINDS[kind]}</Badge>,
                'tight',
              ],
              ['Our call', ({ call }) => (call ? <OurCall {...call} /> : '–')],
              [
                'Their row',
                ({ row }) =>
                  row ? (
                    <>
                      <Name text={row.id ?? row.providerKey} />
                      <p class="muted">
                        {visible(
                          [`line ${row.line}`, row.reference, `${row.amount ?? ''} ${row.currency ?? ''}`.trim()]
                            .filter(Boolean)
                            .join(' · '),
                        )}
                      </p>
                      {row.atMs !== undefined && (
                        <p class="muted">
                          <Time atMs={row.atMs} />
                        </p>
                      )}
                    </>
                  ) : (
                    '–'
                  ),
              ],
              ['What to do', ({ sentence }) => <Sentences lines={[sentence]} />, 'wide'],
              [
                'Actions',
                ({ act, at }) =>
                  mended.includes(at) ? (
                    <Badge tone="good">done</Badge>
                  ) : (
                    act && <ActButton act={act} onDone={onDone(at)} />
                  ),
                'actions',
              ],
            ]}
          />
        )}
        <Commands texts={[command]} />
      </Card>
      {undecided.length > 0 && (
        <Card title="Not checked" about="These calls have no row, and this file cannot decide them.">
          <Table
            label="Not checked"
            rows={undecided}
            keyOf={({ call }) => call.id + call.effect}
            columns={[
              ['Our call', ({ call }) => <OurCall {...call} />],
              ['Why', ({ sentence }) => <Sentences lines={[sentence]} />, 'wide'],
            ]}
          />
        </Card>
      )}
      <Gaps title="Counted apart" lines={notes} />
      <ReadingNotes {...reading} />
    </>
  )
}

function OurCall({ id, effect, amount, currency, reference, providerId, providerKey, atMs }: ComparedCall) {
  return (
    <>
      <a href={linkToStory({ id })}>{visible([effect, amount, currency].join(' '))}</a>
      <p class="muted">{visible([reference, providerId ?? providerKey].filter(Boolean).join(' · '))}</p>
      <p class="muted">
        <Time atMs={atMs} />
      </p>
    </>
  )
}

function save(csv: string): void {
  const href = URL.createObjectURL(new Blob([csv], { type: 'text/csv' }))
  Object.assign(document.createElement('a'), { href, download: 'differences.csv' }).click()
  setTimeout(() => URL.revokeObjectURL(href), 60_000)
}
