/**
 * Tables for a terminal. Cells hold text of senders, handlers and brokers. Titles and commands never do, so a command can be
 * pasted into a shell.
 *
 * @module
 */

export { age } from '../../src/admin/age-text.ts'

import type { NextStep } from '../../src/admin/next-step.ts'
import { flattened } from '../text/printable.ts'

export { actCommand, command, type NextStep } from '../../src/admin/next-step.ts'
export { flattened }

export interface Table {
  readonly title: string
  /** The first column holds our own text, so that no user decides how a line begins. */
  readonly columns: readonly string[]
  /** A column without any value is left out. */
  readonly rows: readonly (readonly (string | number | null | undefined)[])[]
  /** A column with advice, whose commands would be wrong if they were shortened. */
  readonly uncut?: string
  readonly next?: readonly NextStep[]
}

const CELL_CHARS_MAX = 300
/** A longer cell shifts the rest of its own row, instead of widening all rows. */
const COLUMN_CHARS_MAX = 72

/** Empty for a table without rows. */
export function tableText({ title, columns, rows, uncut, next = [] }: Table): string {
  if (rows.length === 0) return ''
  const isUsed = columns.map((_, column) => rows.some((row) => (row[column] ?? null) !== null))
  const lines = [columns, ...rows].map((row) =>
    row
      .map((cell) => flattened(String(cell ?? '-')))
      .map((text, column) => (columns[column] === uncut ? text : shortened(text)))
      .filter((_, column) => isUsed[column]),
  )
  const widths = columns.map((_, column) =>
    Math.min(COLUMN_CHARS_MAX, Math.max(...lines.map((cells) => cells[column]?.length ?? 0))),
  )
  const aligned = lines.map((cells) => cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  '))
  return [title, ...aligned.map((line) => line.trimEnd()), ...next.map(stepText)].join('\n')
}

export function stepText([task, ...commands]: NextStep): string {
  return commands.length === 0 ? `${task}.` : [`${task}:`, ...commands].join('\n  ')
}

export function paragraphs(texts: readonly string[]): string {
  return texts.filter((text) => text !== '').join('\n\n')
}

/** JSON that is safe on a terminal: `JSON.stringify` leaves C1 controls and changes of direction as they are. */
export function jsonLine(value: unknown): string {
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(value).replace(/[\u007f-\u009f\u2028\u2029\p{Bidi_Control}]/gu, escaped)
}

function shortened(text: string): string {
  return text.length > CELL_CHARS_MAX ? `${text.slice(0, CELL_CHARS_MAX).toWellFormed()}...` : text
}
