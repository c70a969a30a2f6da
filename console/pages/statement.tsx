/**
 * Statement: drop a provider's file, check its columns, and see the differences.
 *
 * @module
 */

import { Fragment } from 'preact'
import { useContext, useState } from 'preact/hooks'
import type { Columns, Compared } from '../../tools/console/protocol.ts'
import type { Role, StatementOptions } from '../../tools/statement/options.ts'
import { SessionContext } from '../data/session.ts'
import { useShared } from '../data/shared.ts'
import { Check, Choice, Text } from '../parts/fields.tsx'
import { number, visible } from '../parts/format.ts'
import { Icon } from '../parts/icon.tsx'
import { Card, Empty, FailureNotice, Loading, Name, Page } from '../parts/layout.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { Differences, ReadingNotes } from './statement-differences.tsx'
import { change, choose, compare, type Draft, draft, proposedEnds, readColumns, stop } from './statement-state.ts'

const ROLES: Readonly<Record<Role, string>> = {
  id: "Provider's id",
  key: 'Idempotency key',
  reference: 'Reference',
  amount: 'Amount',
  currency: 'Currency',
  date: 'Date',
  time: 'Time of day',
  zone: 'Column of zones',
}
type Filter = readonly [column: string, values: string]

const NO_FILTER: Filter = ['', '']
const DECIMALS = [
  ['', 'as the file shows'],
  ['point', '1,234.50'],
  ['comma', '1.234,50'],
] as const
const DATE_ORDERS = [
  ['', 'as the file shows'],
  ['dmy', 'day, month, year'],
  ['mdy', 'month, day, year'],
  ['ymd', 'year, month, day'],
] as const
const ENCODINGS = ['windows-1250', 'windows-1251', 'windows-1252', 'iso-8859-2', 'shift_jis', 'gbk', 'euc-kr', 'utf-8']

export function StatementPage() {
  const session = useContext(SessionContext)
  const current = useShared(draft)
  const { file, columns, compared, failure } = current
  return (
    <Page title="Statement" about="Holds the recorded calls against the file of a provider. Comparing changes nothing.">
      {session?.role === 'operator' ? (
        <>
          <Drop name={file?.name} onFile={(chosen) => choose(chosen, session.uploadBytesMax)} />
          {compared && <Differences compared={compared} mended={current.mended} />}
          {file && columns === undefined && failure === undefined && <Loading />}
          {columns && <ColumnsCard columns={asCompared(columns, compared)} options={current.options} />}
          <FailureNotice failure={failure} />
          {columns && <Period {...current} />}
        </>
      ) : (
        <div class="card">
          {session ? (
            <Empty icon="lock" title="Only operators compare statements">
              The differences show amounts and references.
            </Empty>
          ) : (
            <Loading />
          )}
        </div>
      )}
    </Page>
  )
}

/** The stored calls may have chosen other columns than their names did, and the first rows were read by the names. */
function asCompared(columns: Columns, compared: Compared | undefined): Columns {
  if (compared === undefined) return columns
  const { reading } = compared
  const choicesOf = (one: Columns['reading']) => JSON.stringify([one?.columns, one?.notes])
  return choicesOf(reading) === choicesOf(columns.reading) ? columns : { ...columns, reading, rows: [] }
}

function Drop({ name, onFile }: { readonly name: string | undefined; readonly onFile: (file: File) => void }) {
  const [isOver, setOver] = useState(false)
  const take = (files: FileList | null | undefined) => files?.[0] && onFile(files[0])
  const onDrag = (event: DragEvent) => {
    event.preventDefault()
    setOver(event.type === 'dragover')
    if (event.type === 'drop') take(event.dataTransfer?.files)
  }
  const onChange = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    take(input.files)
    // Otherwise the same file could not be chosen again after it was corrected.
    input.value = ''
  }
  return (
    <label
      class={`drop ${isOver ? 'over' : ''} ${name ? 'filled' : ''}`}
      onDragOver={onDrag}
      onDragLeave={onDrag}
      onDrop={onDrag}
    >
      <input type="file" class="unseen" onChange={onChange} />
      <span class="disc info">
        <Icon name="file" />
      </span>
      <strong>{name === undefined ? 'Drop a statement here, or choose a file' : visible(name)}</strong>
      <span class="muted">
        {name === undefined ? 'CSV, TSV or JSON Lines, as you downloaded it' : 'Drop or choose another file'}
      </span>
    </label>
  )
}

function ColumnsCard({ columns, options }: { readonly columns: Columns; readonly options: StatementOptions }) {
  const { header, reading, rows, problem } = columns
  const set = (members: StatementOptions) => void readColumns({ ...options, ...members })
  const names = [
    ['', 'none'] as const,
    ...[...new Set(header)].filter(Boolean).map((name) => [name, visible(name)] as const),
  ]
  const role = (name: Role) => (
    <Choice
      key={name}
      label={ROLES[name]}
      options={names}
      value={options.column?.[name] ?? reading?.columns[name]}
      onChange={(column) => set({ column: { ...options.column, [name]: column } })}
    />
  )
  const filters = [...Map.groupBy(options.where ?? [], ([column]) => column)].map(
    ([column, pairs]): Filter => [column, pairs.map(([, value]) => value).join()],
  )
  const setFilter = (at: number, filter: Filter) => {
    const where = filters
      .toSpliced(at, 1, filter)
      .flatMap(([column, values]) => (column === '' ? [] : values.split(',').map((value): Filter => [column, value])))
    set({ where: where.length === 0 ? undefined : where })
  }
  return (
    <Card
      title="Check the columns"
      about={reading && `Read as ${reading.report ?? reading.format} in ${reading.encoding}.`}
    >
      <div class="card-body">
        <FailureNotice failure={problem} />
        <div class="fields">{(['id', 'key', 'reference', 'amount', 'currency', 'date'] as const).map(role)}</div>
        <details open={problem?.option !== undefined && problem.option !== 'column' ? true : undefined}>
          <summary>Numbers, dates and rows</summary>
          <div class="fields">
            <Choice
              label="Decimals"
              options={DECIMALS}
              value={options.decimal}
              onChange={(one) => set({ decimal: (one || undefined) as StatementOptions['decimal'] })}
            />
            <Choice
              label="Order of dates"
              options={DATE_ORDERS}
              value={options.dateOrder}
              onChange={(one) => set({ dateOrder: (one || undefined) as StatementOptions['dateOrder'] })}
            />
            <Text
              label="Time zone"
              placeholder="UTC"
              suggestions={Intl.supportedValuesOf('timeZone')}
              value={options.zone}
              onChange={(zone) => set({ zone: zone || undefined })}
            />
            <Text
              label="Currency of rows without one"
              value={options.currency}
              onChange={(code) => set({ currency: code || undefined })}
            />
            <Text
              label="Encoding"
              placeholder={reading?.encoding}
              suggestions={ENCODINGS}
              value={options.encoding}
              onChange={(name) => set({ encoding: name || undefined })}
            />
            {role('time')}
            {role('zone')}
            {[...filters, NO_FILTER].map(([column, values], at) => (
              <Fragment key={at}>
                <Choice
                  label={at === 0 ? 'Only rows in which' : 'and in which'}
                  options={names}
                  value={column}
                  onChange={(other) => setFilter(at, [other, values])}
                />
                {column && (
                  <Text
                    label="has the value"
                    hint="Separate several with commas. * is any value."
                    value={values}
                    onChange={(others) => setFilter(at, [column, others])}
                  />
                )}
              </Fragment>
            ))}
          </div>
          <Check
            label="Amounts are in cents"
            checked={options.minorUnits}
            onChange={(is) => set({ minorUnits: is || undefined })}
          />
          <Check
            label="A failed row settles its call"
            checked={options.acceptFailed}
            onChange={(is) => set({ acceptFailed: is || undefined })}
          />
        </details>
        {reading && <ReadingNotes {...reading} />}
      </div>
      {rows.length > 0 && (
        <Table
          label="The first rows"
          rows={rows}
          keyOf={({ line }) => String(line)}
          columns={[
            ['Line', ({ line = 0 }) => number(line), 'number'],
            ['Id or key', ({ id, providerKey }) => <Name text={id ?? providerKey} />],
            ['Reference', ({ reference }) => <Name text={reference} />, 'wide'],
            ['Amount', ({ amount = '–', currency = '' }) => visible(`${amount} ${currency}`), 'number'],
            ['When', ({ atMs }) => <Time atMs={atMs} />, 'tight'],
          ]}
        />
      )}
    </Card>
  )
}

function Period({ columns, options, effect, resultField, from, to, edgeMinutes, share }: Draft) {
  const [first, last] = proposedEnds(columns?.period)
  const zone = visible(options.zone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone)
  const submit = (event: Event) => {
    event.preventDefault()
    if (share === undefined) void compare()
  }
  return (
    <Card title="Compare" about={`The period is the one that the statement covers, in the time zone ${zone}.`}>
      <form class="card-body" onSubmit={submit}>
        <div class="fields">
          <Text
            label="Effect"
            hint="The name in op.effect."
            required
            suggestions={columns?.effects ?? []}
            value={effect}
            onChange={(name) => change({ effect: name })}
          />
          <Text
            label="From"
            type="datetime-local"
            step={1}
            required
            value={from ?? first}
            onChange={(time) => change({ from: time })}
          />
          <Text
            label="Until"
            type="datetime-local"
            step={1}
            required
            value={to ?? last}
            onChange={(time) => change({ to: time })}
          />
          <Text
            label="Edge in minutes"
            hint="How late the provider may date a row."
            type="number"
            placeholder="10"
            value={edgeMinutes}
            onChange={(minutes) => change({ edgeMinutes: minutes })}
          />
          <Text
            label="Field of the result"
            hint="It holds the provider's id."
            placeholder="id"
            value={resultField}
            onChange={(path) => change({ resultField: path })}
          />
        </div>
        <Check
          label="Compare the negative rows, such as refunds"
          checked={options.sign === 'negative'}
          onChange={(is) => void readColumns({ ...options, sign: is ? 'negative' : undefined })}
        />
        {share !== undefined && <progress aria-label="Comparing" {...(share < 1 && { value: share })} />}
        <div class="actions">
          <button type="submit" class="main" disabled={share !== undefined}>
            Compare
          </button>
          {share !== undefined && (
            <button type="button" onClick={stop}>
              Stop
            </button>
          )}
        </div>
      </form>
    </Card>
  )
}
