/**
 * System: backlogs, rates, and the processes, lanes, queues and schedules behind them.
 *
 * @module
 */

import type { ComponentChildren } from 'preact'
import type { BacklogName } from '../../src/contracts/store/admin/inspector.ts'
import type { ProcessPart, ProcessRow } from '../../src/contracts/store/process-rows.ts'
import type { Series, System } from '../../tools/console/protocol.ts'
import { useRead } from '../data/read.ts'
import { Chart } from '../parts/chart.tsx'
import { number, span, visible } from '../parts/format.ts'
import { Answered, Badge, Card, Gaps, Name, Page } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { Pauses, pausablesOf } from './pauses.tsx'

const BACKLOGS: Readonly<Record<BacklogName, readonly [label: string, needsPerson?: true]>> = {
  'operations.due': ['Jobs due'],
  'operations.unknown': ['Results unknown', true],
  'operations.parked': ['Operations parked', true],
  'effects.unaccounted': ['Unaccounted calls', true],
  'outbox.pending': ['Events pending'],
  'outbox.parked': ['Events waiting'],
  'outbox.quarantined': ['Events quarantined', true],
  'inbox.waiting': ['Messages waiting'],
  'inbox.quarantined': ['Messages quarantined', true],
}
/** A backlog that moves is younger. */
const OLD_MS = 30_000
/** In seconds, between the lines of a grid: those that `span` writes without rounding. */
const SPAN_STEPS = [1, 5, 15, 30, 120, 300, 900, 7_200, 21_600, 172_800, 864_000, 8_640_000].map((s) => s * 1_000)

const backlogOf = (name: string) => BACKLOGS[name as BacklogName] ?? [name]
const rounded = (value: number) => number(Math.round(value * 10) / 10)

export function SystemPage() {
  return (
    <Page title="System" about="Backlogs, rates, and the processes that work on them.">
      <Answered loaded={useRead('system', {})}>
        {(system) => (
          <>
            <Gaps title="Not read" lines={system.unread} />
            <Backlogs {...system} />
            <Charts {...system} />
            <Listed title="Processes" rows={system.processes} none="No process has reported in the last three minutes.">
              {(rows) => <Processes rows={rows} />}
            </Listed>
            <Places {...system} />
            <Listed
              title="Pause and resume"
              rows={pausablesOf(system)}
              none="No kind, listener or consumer is reported."
            >
              {(rows) => <Pauses rows={rows} />}
            </Listed>
          </>
        )}
      </Answered>
    </Page>
  )
}

function Backlogs({ backlogs, countMax }: System) {
  return (
    <dl class="figures backlogs">
      {backlogs.map(({ name, oldestMs, count }) => {
        const [label, needsPerson] = backlogOf(name)
        const isEmpty = count === undefined ? oldestMs === 0 : count === 0
        const value = count === undefined ? (isEmpty ? '0' : 'Some') : `${number(count)}${count >= countMax ? '+' : ''}`
        return (
          <div key={name} class={isEmpty ? 'plain' : needsPerson ? 'bad' : oldestMs > OLD_MS ? 'warn' : 'plain'}>
            <dt>{label}</dt>
            <dd>
              <strong>{value}</strong>
              <small>{isEmpty ? 'none' : `oldest ${span(oldestMs)}`}</small>
            </dd>
          </div>
        )
      })}
    </dl>
  )
}

function Charts({ rates, counts, ages }: System) {
  const labelled = ({ atMs, lines }: Series) => ({
    atMs,
    lines: lines.map((line) => ({ ...line, name: backlogOf(line.name)[0] })),
  })
  const watched = 'While this page was open'
  const charts = [
    ['Rates', 'In the last hour', 'Per minute', rates, rounded],
    ['Backlogs', watched, 'Count', labelled(counts), rounded],
    ['Ages', watched, 'Oldest', labelled(ages), span],
  ] as const
  return (
    <div class="columns charts">
      {charts.map(([title, about, label, series, format]) => (
        <Card key={title} title={title} about={about}>
          {series === null || series.lines.length === 0 ? (
            <p class="card-body muted">{series === null ? 'This store does not record it.' : 'Nothing to draw yet.'}</p>
          ) : (
            <Chart label={label} series={series} format={format} steps={format === span ? SPAN_STEPS : undefined} />
          )}
        </Card>
      ))}
    </div>
  )
}

interface ListedProps<Row> {
  readonly title: string
  readonly rows: readonly Row[] | null
  readonly none: string
  readonly children: (rows: readonly Row[]) => ComponentChildren
}

function Listed<Row>({ title, rows, none, children }: ListedProps<Row>) {
  return (
    <Card title={title}>
      {rows?.length ? (
        children(rows)
      ) : (
        <p class="card-body muted">{rows === null ? 'This store does not record it.' : none}</p>
      )}
    </Card>
  )
}

function Processes({ rows }: { readonly rows: readonly ProcessRow[] }) {
  return (
    <Table
      label="Processes"
      rows={rows.toSorted(
        (one, other) => one.host.localeCompare(other.host) || one.pid - other.pid || one.id.localeCompare(other.id),
      )}
      keyOf={({ id }) => id}
      columns={[
        ['Process', ({ host, pid }) => <Name text={`${host} ${pid}`} />, 'tight'],
        [
          'Runs',
          ({ parts, partsLeftOut, warnings }) => (
            <div class="chips">
              {parts.map((part) => (
                <Running {...part} />
              ))}
              {partsLeftOut ? <span class="muted">and {number(partsLeftOut)} more</span> : null}
              {Object.keys(warnings).map((code) => (
                <Badge tone="warn">warning {visible(code)}</Badge>
              ))}
            </div>
          ),
          'wide',
        ],
        ['Version', ({ version }) => visible(version), 'tight'],
        ['Up', ({ uptimeMs }) => span(uptimeMs), 'number'],
        ['Reported', ({ atMs }) => <Time atMs={atMs} as="age" />, 'tight'],
      ]}
    />
  )
}

function Running({ part, name, state, hanging, hangingMs = 0 }: ProcessPart) {
  const remark = hanging ? `${number(hanging)} hanging for ${span(hangingMs)}` : state !== 'running' && state
  return (
    <Badge tone={remark ? 'warn' : 'plain'}>
      {visible(`${part} ${name}`.trim())}
      {remark && `: ${visible(remark)}`}
    </Badge>
  )
}

function Places({ lanes, queues, schedules }: System) {
  const figure = (value: number | undefined) => (value === undefined ? '–' : number(value))
  return (
    <>
      {/* Its five columns need the whole width. */}
      <Listed title="Queues" rows={queues} none="No consumer reports a queue.">
        {(rows) => (
          <Table
            label="Queues"
            rows={rows}
            keyOf={({ name }) => name}
            columns={[
              ['Queue', ({ name }) => <Name text={name} />, 'wide'],
              ['Ready', ({ ready }) => figure(ready), 'number'],
              ['Unacked', ({ unacknowledged }) => figure(unacknowledged), 'number'],
              [
                'Consumers',
                ({ consumers }) => (consumers === 0 ? <Badge tone="bad">none</Badge> : figure(consumers)),
                'number',
              ],
              ['Dead', ({ deadLetters }) => figure(deadLetters), 'number'],
            ]}
          />
        )}
      </Listed>
      <div class="columns">
        <Listed title="Lanes of the outbox" rows={lanes} none="No relay has run yet.">
          {(rows) => (
            <Table
              label="Lanes"
              rows={rows}
              keyOf={({ lane }) => String(lane)}
              columns={[
                ['Lane', ({ lane }) => lane],
                [
                  'Relay',
                  ({ leaseLeftMs, oldestMs }) =>
                    leaseLeftMs === null ? (
                      <Badge tone={oldestMs === null ? 'plain' : 'bad'}>none</Badge>
                    ) : (
                      <Badge tone="good">running</Badge>
                    ),
                ],
                ['Oldest event', ({ oldestMs }) => (oldestMs === null ? '–' : span(oldestMs)), 'number'],
              ]}
            />
          )}
        </Listed>
        <Listed title="Schedules" rows={schedules} none="There is no schedule.">
          {(rows) => (
            <Table
              label="Schedules"
              rows={rows}
              keyOf={({ name }) => name}
              columns={[
                ['Schedule', ({ name }) => <Name text={name} />],
                [
                  'State',
                  ({ lateMs }) =>
                    lateMs > 0 ? <Badge tone="warn">{span(lateMs)} late</Badge> : <Badge tone="good">on time</Badge>,
                ],
                rows.some(({ nextAtMs }) => nextAtMs) && [
                  'Next',
                  ({ nextAtMs }) => <Time atMs={nextAtMs} as="age" />,
                  'number',
                ],
              ]}
            />
          )}
        </Listed>
      </div>
    </>
  )
}
