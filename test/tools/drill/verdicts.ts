/** Drills of this folder's handlers, each on a PostgreSQL of its own if none is named, and their result in short. */
import { inject } from 'vitest'
import { type DrillOptions, type DrillResult, drill, replayDrill } from '../../../tools/drill/drill.ts'
import type { Side } from '../../../tools/drill/process/link.ts'
import type { WindowResult } from '../../../tools/drill/run/campaign.ts'
import { type At, tokenOf, type Window } from '../../../tools/drill/run/window.ts'

export const DRILL_MS = 400_000

export function drillHandler(name: string, options: DrillOptions = {}): Promise<DrillResult> {
  return drill(`test/tools/drill/handlers/${name}.ts`, {
    databaseUrl: '',
    amqpUrl: inject('amqpUrl') ?? undefined,
    ...options,
  })
}

/** Runs one window of a handler, after the run without faults. */
export function drillWindow(name: string, window: Window, options: DrillOptions): Promise<DrillResult> {
  return replayDrill(tokenOf(`test/tools/drill/handlers/${name}.ts`, window), process.cwd(), options)
}

/** The place before or after the first statement of a handler. */
export const statement = (label: string, side: Side): At => ({ kind: 'sql', label, nth: 1, position: 1, side })

const short = ({ name, verdict, reached }: WindowResult): string => `${name}: ${reached ? verdict : 'not reached'}`

/** The failed windows, in the order of the report. */
export function failed({ windows }: DrillResult): readonly string[] {
  return windows.filter(({ passed }) => !passed).map(short)
}

/** Windows of one kind with their verdicts. */
export function ofFault({ windows }: DrillResult, fault: string): readonly string[] {
  return windows.filter(({ window }) => window.fault === fault).map(short)
}
