/**
 * A timeline for the terminal.
 *
 * @module
 */

import type { Entries, TimelineEntry } from '../../../src/admin/timeline/entry.ts'
import { command, flattened, paragraphs } from '../table.ts'

const instant = (ms: number | undefined) => (ms === undefined ? '-' : new Date(ms).toISOString())

export function timelineText({ entries, next, unrecorded }: Entries): string {
  return paragraphs([
    section('Timeline', entries.map(entryText)),
    section('Next', next.map(entryText)),
    section(
      'Not recorded',
      unrecorded.map((text) => `- ${flattened(text)}`),
    ),
  ])
}

function section(title: string, lines: readonly string[]): string {
  return lines.length === 0 ? '' : [title, ...lines].join('\n')
}

/** The time comes first, so that no user decides how a line begins. */
function entryText({ atMs, part, text, commands = [] }: TimelineEntry): string {
  const line = `${instant(atMs).padEnd(24)}  ${part.padEnd(8)}  ${flattened(text)}`
  return [line, ...commands.map(command)].join('\n  ')
}
