/**
 * The output of `list`: one table for each kind of trouble, with the command that ends it. Payloads are never shown.
 *
 * @module
 */

import type { JobSummary } from '../../contracts/store/job.ts'
import type { UnaccountedEffect } from '../../contracts/store/unaccounted.ts'
import type { Quarantined } from '../../domain/repair/quarantine.ts'
import type { CliIo } from './io.ts'

export interface Listed {
  readonly operations: readonly JobSummary[]
  readonly effects: readonly UnaccountedEffect[]
  readonly outbox: Quarantined['outbox']
  readonly inbox: Quarantined['inbox']
}

type Step = readonly [task: string, command: string]

interface Table {
  readonly title: string
  /** The next step, with its command. */
  readonly next: readonly Step[]
  readonly columns: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

/** Longest error text in a row. */
const ERROR_CHARS = 200

export function printList(listed: Listed, json: boolean, io: CliIo): void {
  if (json) {
    const operations = listed.operations.map((job) => ({ ...job, fence: String(job.fence) }))
    io.out(JSON.stringify({ ...listed, operations }))
    return
  }
  const tables = [
    operationTable(listed.operations),
    effectTable(listed.effects),
    outboxTable(listed.outbox),
    inboxTable(listed.inbox),
  ].filter(({ rows }) => rows.length > 0)
  io.out(tables.length === 0 ? 'Nothing needs attention.' : tables.map(tableText).join('\n\n'))
}

const RESOLVE: Step = [
  'Look up an unknown call at the provider, then store its result',
  'resolve ID --effect NAME --found JSON',
]
const REDRIVE: Step = ['Fix the cause of a parked operation, then let it continue', 'redrive ID']

function operationTable(operations: readonly JobSummary[]): Table {
  const parked = operations.some(({ state }) => state === 'parked') ? [REDRIVE] : []
  return {
    title: 'Unfinished operations',
    next: operations.some(({ state }) => state === 'unknown') ? [RESOLVE, ...parked] : parked,
    columns: ['ID', 'STATE', 'AGE', 'SCOPE', 'KEY', 'KIND', 'REASON', 'CALLS WITHOUT A KNOWN RESULT'],
    rows: operations.map(({ id, state, scope, key, kind, ageMs, reason, unknownEffects }) => [
      id,
      state,
      age(ageMs),
      scope,
      key ?? '-',
      kind ?? 'request or once.run',
      reason ?? '-',
      unknownEffects
        .map((effect) => `${effect.name} (${age(effect.ageMs)}, provider key ${effect.providerKey})`)
        .join(', '),
    ]),
  }
}

function effectTable(effects: readonly UnaccountedEffect[]): Table {
  return {
    title: 'Calls to a provider that took effect in addition to the recorded one, or may have',
    next: [['Refund or accept the call, then close it', 'account PROVIDER_KEY']],
    columns: ['OPERATION', 'AGE', 'SCOPE', 'EFFECT', 'TOOK EFFECT', 'PROVIDER KEY'],
    rows: effects.map(({ id, scope, effect, providerKey, applied, ageMs }) => [
      id,
      age(ageMs),
      scope,
      effect,
      applied ? 'yes' : 'perhaps',
      providerKey,
    ]),
  }
}

function outboxTable(messages: Quarantined['outbox']): Table {
  return {
    title: 'Messages that could not be published (outbox)',
    next: [['Fix the cause, then send the message again', 'redrive ID --outbox']],
    columns: ['ID', 'SINCE', 'TOPIC', 'BLOCKS ITS KEY', 'REASON', 'LAST ERROR'],
    rows: messages.map(({ id, quarantinedAtMs, topic, reason, lastError, stopsKey }) => [
      id,
      new Date(quarantinedAtMs).toISOString(),
      topic,
      stopsKey ? 'yes' : 'no',
      reason,
      shortened(lastError ?? ''),
    ]),
  }
}

function inboxTable(deliveries: Quarantined['inbox']): Table {
  return {
    title: 'Messages that a consumer could not process (inbox)',
    next: [['Fix the cause, then send the message to its consumer again', 'redrive ID --inbox']],
    columns: ['ID', 'SINCE', 'CONSUMER', 'TOPIC', 'MESSAGE ID', 'REASON', 'LAST ERROR'],
    rows: deliveries.map(({ id, quarantinedAt, consumer, topic, messageId, reason, lastError }) => [
      id,
      quarantinedAt.toISOString(),
      consumer,
      topic,
      messageId ?? '-',
      reason,
      shortened(lastError ?? ''),
    ]),
  }
}

function tableText({ title, next, columns, rows }: Table): string {
  const lines = [columns, ...rows.map((row) => row.map(printable))]
  const widths = columns.map((_, column) => Math.max(...lines.map((cells) => cells[column]?.length ?? 0)))
  const aligned = lines.map((cells) =>
    cells
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  )
  const steps = next.map(
    ([task, command]) => `${task}:\n  npx --no effectively-once ${command} --actor YOU --reason WHY`,
  )
  return [`${title}: ${rows.length}`, ...aligned, ...steps].join('\n')
}

/** Names and errors come from senders, handlers and brokers: they must not break a line or control the terminal. */
function printable(text: string): string {
  return text.replace(/[\p{C}\p{Z}]+/gu, ' ').trim()
}

function shortened(text: string): string {
  return text.length > ERROR_CHARS ? `${text.slice(0, ERROR_CHARS)}...` : text
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const

/** `38 s`, `12 min`, `3 h`: one unit is enough to spot old entries. */
function age(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1_000]
  return `${Math.round(ms / unitMs)} ${unit}`
}
