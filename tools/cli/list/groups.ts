/**
 * The tables of `list` for work that continues by itself when its cause is fixed. A row is a group of any size.
 *
 * @module
 */

import { adviceFor, GROUP_STEPS } from '../../../src/admin/inspection/advice.ts'
import type { Standstill, StandstillPlace, StandstillState } from '../../../src/contracts/store/admin/inspector.ts'
import type { StateAdvice } from '../../../src/domain/standstill/standstills.ts'
import { withPlace } from '../../../src/domain/stored/failure-text.ts'
import { age, command, type NextStep, type Table } from '../table.ts'
import { stepsForGroups } from './bulk-commands.ts'

type Columns = Record<string, (group: Standstill) => string | number | undefined>
/** A state with its own layout is left out of the table of its place. */
type Layout = readonly [of: StandstillPlace | StandstillState | 'copy', title: string, columns: Columns]

export const NO_KIND = 'request or once.run'
/** Processes poll, so an attempt is not overdue before this many milliseconds. */
const LATE_MS = 2_000

const SIZE: Columns = {
  STATE: ({ state }) => state,
  COUNT: ({ count }) => count,
  OLDEST: ({ oldestMs }) => age(oldestMs),
}
const TRIES: Columns = {
  TRIES: ({ first }) => (first.attempts === 0 ? undefined : first.attempts),
  'NEXT TRY': ({ first }) => nextTry(first.dueInMs),
  'LAST ERROR': ({ first }) => withPlace(first.lastError, first.place),
}
const MESSAGE: Columns = { 'OLDEST ID': ({ first }) => first.id, 'ORDERING KEY': ({ first }) => first.key, ...TRIES }

const DATABASE: Columns = { STATE: ({ state }) => state, DATABASE: ({ first }) => first.id, CAUSE: ({ name }) => name }

const LAYOUTS: readonly Layout[] = [
  ['copy', 'Copies that wait for adopt or reset-copy', DATABASE],
  ['read-only', 'Databases that refuse writes', DATABASE],
  [
    'operations',
    'Jobs and calls that stand still',
    {
      ...SIZE,
      KIND: kindOf,
      'OLDEST ID': ({ first }) => first.id,
      SCOPE: ({ first }) => first.scope,
      KEY: ({ first }) => first.key,
      CALL: ({ first }) => first.effect,
      'PROVIDER KEY': ({ first }) => first.providerKey,
      ...TRIES,
    },
  ],
  ['outbox', 'Events that wait to be published', { ...SIZE, TOPIC: ({ name }) => name, ...MESSAGE }],
  [
    'inbox',
    'Messages that wait for a consumer or listener',
    { ...SIZE, CONSUMER: ({ consumer }) => consumer, TYPE: ({ name }) => name, ...MESSAGE },
  ],
  [
    'key-stopped',
    'Messages that wait for an earlier one with their ordering key',
    {
      ...SIZE,
      'ORDERING KEY': ({ first }) => first.key,
      AT: ({ consumer }) => consumer ?? 'the relay',
      'WAIT FOR': ({ name }) => name,
      'WITH ID': ({ first }) => first.id,
    },
  ],
  [
    'transactions',
    'Open transactions',
    {
      STATE: ({ state }) => state,
      PID: ({ first }) => first.id,
      AGE: ({ oldestMs }) => age(oldestMs),
      SESSION: ({ name }) => name,
    },
  ],
]

export const isEntryGroup = ({ state }: Standstill): boolean => !(state in GROUP_STEPS)

/** The advice for this state, if one of the rows has it. */
export function stepsOf(
  advice: readonly StateAdvice[],
  rows: readonly Pick<StateAdvice, 'of' | 'state'>[],
  state: string,
): NextStep[] {
  const of = rows.find((row) => row.state === state)?.of
  const told = advice.find((one) => one.state === state && one.of === of)
  return told === undefined ? [] : [[`${state}: ${told.text.slice(0, -1)}`, ...told.commands]]
}

export function groupTables(
  standstills: readonly Standstill[],
  advice: readonly StateAdvice[] = adviceFor({ standstills, unread: [] }, ''),
): Table[] {
  return LAYOUTS.map(([of, title, columns]) => {
    const groups = standstills.filter((group) => !isEntryGroup(group) && of === layoutOf(group))
    const next = Object.keys(GROUP_STEPS).flatMap((state) => [
      ...stepsOf(advice, groups, state),
      ...stepsForGroups(groups, state),
    ])
    return tableOf(title, columns, groups, next)
  })
}

function layoutOf({ of, state }: Standstill): Layout[0] {
  if (of === 'transactions' && state === 'other-cluster') return 'copy'
  return LAYOUTS.some(([own]) => own === state) ? state : of
}

/** Sums up a list of single entries that was cut off. */
export function totalTable(groups: readonly Standstill[]): Table {
  const columns: Columns = {
    ...SIZE,
    CONSUMER: ({ consumer }) => consumer,
    NAME: (group) => (group.of === 'operations' ? kindOf(group) : group.name),
  }
  return tableOf('In total', columns, groups, [])
}

function tableOf(title: string, columns: Columns, groups: readonly Standstill[], next: readonly NextStep[]): Table {
  const sum = (numbers: Iterable<number>) => [...numbers].reduce((total, one) => total + one, 0)
  const hidden = sum(new Map(groups.map((one) => [`${one.of} ${one.state}`, one.groups])).values()) - groups.length
  const more: NextStep[] =
    hidden > 0 ? [[`Rows that are left out: ${hidden}. To see more`, command('list --limit 1000')]] : []
  return {
    title: `${title}: ${hidden > 0 ? 'more than ' : ''}${sum(groups.map(({ count }) => count))}`,
    columns: Object.keys(columns),
    rows: groups.map((group) => Object.values(columns).map((cell) => cell(group))),
    next: [...more, ...next],
  }
}

function kindOf({ name, version, cancelled }: Standstill): string {
  return withCancelNote(name === undefined ? NO_KIND : `${name} (version ${version})`, cancelled)
}

export function withCancelNote(text: string, cancelled: true | undefined): string {
  return cancelled === true ? `${text}, cancelled` : text
}

function nextTry(dueInMs: number | undefined): string | undefined {
  if (dueInMs === undefined) return undefined
  return dueInMs < -LATE_MS ? 'overdue' : `in ${age(Math.max(0, dueInMs))}`
}
