/**
 * The state of the page Statement. It outlives the page, so Back from a timeline finds the differences again.
 *
 * @module
 */

import type { Columns, Compared, Comparing, Failure } from '../../tools/console/protocol.ts'
import type { StatementOptions } from '../../tools/statement/options.ts'
import { failureOf, upload } from '../data/ask.ts'
import { Shared } from '../data/shared.ts'

export interface Draft {
  readonly file?: File
  readonly options: StatementOptions
  readonly columns?: Columns
  readonly effect: string
  readonly resultField: string
  /** As a person has typed them. An end that is not typed follows the rows. */
  readonly from?: string
  readonly to?: string
  readonly edgeMinutes: string
  /** Of the file, while it is being compared. */
  readonly share?: number | undefined
  readonly compared?: Compared | undefined
  /** Positions of the differences that a person has mended since. */
  readonly mended: readonly number[]
  readonly failure?: Failure | undefined
}

/** Enough for the header, and for the period of a small file. */
const START_BYTES = 262_144

const EMPTY: Draft = { options: {}, effect: '', resultField: '', edgeMinutes: '', mended: [] }

export const draft = new Shared<Draft>(EMPTY)

let asking = new AbortController()

export function change(members: Partial<Draft>): void {
  draft.set({ ...draft.value, ...members })
}

export function choose(file: File, bytesMax: number): void {
  stop()
  const message = `The file has more than ${bytesMax} bytes (UPLOAD_BYTES_MAX). Export a shorter period, or use the command \`compare\`.`
  if (file.size > bytesMax) return draft.set({ ...EMPTY, failure: { kind: 'invalid', message } })
  draft.set({ ...EMPTY, effect: draft.value.effect, edgeMinutes: draft.value.edgeMinutes, file })
  void readColumns({})
}

export function stop(): void {
  asking.abort()
  asking = new AbortController()
  change({ share: undefined })
}

export async function readColumns(options: StatementOptions): Promise<void> {
  const { file } = draft.value
  if (file === undefined) return
  change({ options })
  const isCut = file.size > START_BYTES
  await asked(async (signal) => {
    const columns = await upload('columns', { options, isCut }, file.slice(0, START_BYTES), signal)
    const { effect } = draft.value
    // The start of a long file says nothing about its end.
    const period = isCut ? null : columns.period
    const likeliest = columns.effects.find((name) => /charge|pay|capture/i.test(name)) ?? columns.effects[0]
    return { columns: { ...columns, period }, effect: effect || (likeliest ?? '') }
  })
}

export async function compare(): Promise<void> {
  const { file, options, effect, resultField, edgeMinutes } = draft.value
  if (file === undefined) return
  const given: Comparing = {
    options,
    effect,
    fileName: file.name,
    ...periodOf(draft.value),
    edgeMs: edgeMinutes === '' ? undefined : Math.round(Number(edgeMinutes) * 60_000),
    resultField: resultField || undefined,
    sign: options.sign,
  }
  await asked(async (signal) => {
    change({ share: 0 })
    return { compared: await upload('compare', given, file, signal, (share) => signal.aborted || change({ share })) }
  })
}

/** Only the latest question counts, and differences are never shown beside options that did not make them. */
async function asked(send: (signal: AbortSignal) => Promise<Partial<Draft>>): Promise<void> {
  stop()
  const { signal } = asking
  change({ compared: undefined, mended: [], failure: undefined })
  const members = await send(signal).catch((error: unknown) => ({ failure: failureOf(error) }))
  if (!signal.aborted) change({ ...members, share: undefined })
}

/** The times of the first and the last row, for the fields. */
export function proposedEnds(period: Columns['period'] | undefined): string[] {
  if (!period) return []
  const local = (atMs: number) => atMs - new Date(atMs).getTimezoneOffset() * 60_000
  const clocksMs = period.clocksMs ?? [local(period.firstAtMs), local(period.lastAtMs)]
  return clocksMs.map((clockMs) => new Date(clockMs).toJSON().slice(0, 19))
}

function periodOf({ from, to, columns, options }: Draft): Pick<Comparing, 'fromMs' | 'toMs' | 'zoned'> {
  const { firstAtMs = Number.NaN, lastAtMs = Number.NaN } = columns?.period ?? {}
  const period = { fromMs: firstAtMs, toMs: lastAtMs + 1, zoned: [] as ('fromMs' | 'toMs')[] }
  for (const [name, typed] of [['fromMs', from] as const, ['toMs', to] as const]) {
    if (typed === undefined) continue
    period[name] = Date.parse(options.zone === undefined ? typed : `${typed}Z`)
    if (options.zone !== undefined) period.zoned.push(name)
  }
  return period
}
