/**
 * Compares the final database with the answers that callers and operators got: unknown effects (I11), missing records
 * (I13), times from a wrong clock (I14), the job that kills its process (I15), and acts without an audit row (I16).
 * Pure.
 */
import type { Entry } from './history.ts'

/** An outcome as it is stored. */
export interface KeptOutcome {
  readonly key: string
  /** By the database's clock, milliseconds. */
  readonly createdAt: number
  readonly expiresAt: number
}

/** An effect as it is stored. */
export interface KeptEffect {
  readonly reference: string
  readonly state: 'intended' | 'done' | 'refused' | 'unknown'
  /** The charge that the provider is said to have made. */
  readonly charge: string | undefined
  /** Whether its operation has an outcome. */
  readonly settled: boolean
}

export interface KeptFacts {
  readonly outcomes: readonly KeptOutcome[]
  readonly effects: readonly KeptEffect[]
  /** The charges in the provider's own ledger, by reference. */
  readonly charges: ReadonlyMap<string, readonly string[]>
  /** Messages that were applied and whose mark is not there. */
  readonly unmarked: readonly string[]
  /** The database's clock at the start and at the end, and how long outcomes are kept, milliseconds. */
  readonly from: number
  readonly to: number
  readonly retentionMs: number
  /** The job that kills its worker. */
  readonly deadly: { readonly state: string; readonly claims: number; readonly claimsMax: number }
  /** The rows of the audit table. */
  readonly audit: readonly { readonly actor: string; readonly act: string; readonly reason: string }[]
}

/** Record and expiry are written within one transaction, and its statements read the clock one after the other. */
const SLACK_MS = 10_000

export function checkKept(history: readonly Entry[], facts: KeptFacts): readonly string[] {
  return [...effects(facts), ...records(history, facts), ...instants(facts), ...deadly(facts), ...acts(history, facts)]
}

function effects({ effects: kept, charges }: KeptFacts): readonly string[] {
  return kept.flatMap(({ reference, state, charge, settled }) => {
    if (!settled) return []
    if (state !== 'done') return [`I11: the charge of ${reference} is ${state}, and its operation is settled`]
    const made = charges.get(reference) ?? []
    return made.includes(charge ?? '') ? [] : [`I11: ${reference} is settled with a charge that was never made`]
  })
}

function records(history: readonly Entry[], { outcomes, unmarked }: KeptFacts): readonly string[] {
  const there = new Set(outcomes.map(({ key }) => key))
  const keys = new Map<number, string>()
  const gone = new Set<string>()
  for (const entry of history) {
    if (entry.kind === 'asked') keys.set(entry.call, entry.key)
    if (entry.kind !== 'answered' || entry.result !== 'outcome') continue
    const key = keys.get(entry.call)
    if (key !== undefined && !there.has(key)) gone.add(key)
  }
  return [
    ...[...gone].map((key) => `I13: ${key} got its outcome, and the record is gone`),
    ...unmarked.map((message) => `I13: ${message} was applied, and its mark is gone`),
  ]
}

/** The clocks of the processes are wrong on purpose; stored times must come from the database's clock. */
function instants({ outcomes, from, to, retentionMs }: KeptFacts): readonly string[] {
  return outcomes.flatMap(({ key, createdAt, expiresAt }) => {
    const found: string[] = []
    if (createdAt < from || createdAt > to) found.push(`I14: ${key} is dated outside of the time of the database`)
    if (expiresAt < from + retentionMs || expiresAt > to + retentionMs + SLACK_MS) {
      found.push(`I14: ${key} is kept by another clock than that of the database`)
    }
    return found
  })
}

function deadly({ deadly: { state, claims, claimsMax } }: KeptFacts): readonly string[] {
  if (state === 'processing' && claims <= claimsMax) return ['I12: the job that kills its process is not parked yet']
  if (state !== 'parked') return [`I15: the job that kills its process is ${state}, and not parked`]
  return claims === claimsMax
    ? []
    : [`I15: the job that kills its process was claimed ${claims} times, not ${claimsMax}`]
}

/** The package audits one act of its own: the answer to a call settles an effect whose owner was replaced. */
const OWN = { actor: 'effectively-once', act: 'effect.resolve' }

/** An act whose answer was lost may have happened; its audit row says which. */
function acts(history: readonly Entry[], { audit }: KeptFacts): readonly string[] {
  const asked = history.filter((entry) => entry.kind === 'acted')
  const rowsOf = (reason: string): number => audit.filter((row) => row.reason === reason).length
  const reasons = new Set(asked.map(({ reason }) => reason))
  return [
    ...asked
      .filter(({ reason, result }) => result === 'done' && rowsOf(reason) === 0)
      .map(({ reason }) => `I16: a confirmed act has no audit row: ${reason}`),
    ...asked
      .filter(({ reason, result }) => (result === 'refused' ? rowsOf(reason) > 0 : rowsOf(reason) > 1))
      .map(({ reason }) => `I16: there are more rows than acts: ${reason}`),
    ...audit
      .filter(({ actor, act, reason }) => !(actor === OWN.actor && act === OWN.act) && !reasons.has(reason))
      .map(({ reason }) => `I16: an audit row has no act: ${reason}`),
  ]
}
