/**
 * Converts rows of leased operations to the contract's types.
 *
 * @module
 */

import type { LeftCause, UnaccountedEffect } from '../../../../contracts/store/effect/unaccounted-calls.ts'
import type { Family } from '../../../../contracts/store/job/family.ts'
import type { JobEvent } from '../../../../contracts/store/job/job-event.ts'
import type {
  DueJob,
  EffectAnswer,
  FoundEffect,
  JobRecord,
  JobSummary,
  Lease,
  StepRecord,
} from '../../../../contracts/store/job/job-store.ts'
import type { OutputPage } from '../../../../contracts/store/job/output.ts'
import { keyInPayload } from '../../../../domain/job/naming/key-in-payload.ts'
import { withRunFacts } from '../../../../domain/stored/runs-per-key.ts'
import type { ReadStep } from '../../../../domain/stored/step-reads.ts'
import { withWait } from '../../../../domain/stored/wait-names.ts'
import type { DatabaseAddress } from '../connection/database-address.ts'
import type { PgResult } from '../connection/driver-types.ts'
import { readOnly } from '../connection/errors.ts'

type Row = Record<string, unknown>

const textOrNull = (value: unknown): string | null => (typeof value === 'string' ? value : null)
const numberOrNull = (value: unknown): number | null => (value === null || value === undefined ? null : Number(value))

/** Throws if the rows come from a standby, which may be stale. Drops the placeholder row of an empty result. */
export function fromPrimary(rows: readonly Row[], key: string, address: DatabaseAddress): readonly Row[] {
  if (rows[0]?.['standby'] !== false) throw readOnly(address)
  return rows.filter((row) => row[key] !== null)
}

export function toJob(row: Row): JobRecord {
  const leaseLeftMs = numberOrNull(row['lease_left_ms'])
  const dueInMs = numberOrNull(row['due_in_ms'])
  const attempts = numberOrNull(row['excused'])
  return {
    id: String(row['id']),
    scope: String(row['scope']),
    state: row['state'] as JobRecord['state'],
    token: String(row['token']),
    fence: BigInt(String(row['fence'])),
    fingerprint: {
      mode: row['fingerprint_mode'] as JobRecord['fingerprint']['mode'],
      keyId: textOrNull(row['fingerprint_key']),
      value: row['fingerprint'] as Uint8Array,
      ...(row['member_digests'] instanceof Uint8Array && { memberDigests: row['member_digests'] }),
    },
    kind: textOrNull(row['kind']),
    version: Number(row['kind_version']),
    payload: textOrNull(row['payload']),
    leaseLeftMs: leaseLeftMs !== null && leaseLeftMs > 0 ? leaseLeftMs : null,
    dueInMs: dueInMs === null ? null : Math.max(0, dueInMs),
    claims: Number(row['claims']),
    failures: Number(row['failures']),
    reason: textOrNull(row['reason']),
    ageMs: Number(row['age_ms']),
    ...(row['started_at_ms'] !== undefined && { startedAtMs: Number(row['started_at_ms']) }),
    behind: textOrNull(row['behind']),
    ...withFamily(row),
    ...withWait(row['waits_for']),
    ...(Number(row['signals']) > 0 && { hasSignals: true }),
    ...withRunFacts({
      hasRuns: row['has_runs'] === true,
      compensates: row['compensates'] === true,
      compensatesEarly: row['compensates_early'] === true,
      replacedBy: textOrNull(row['replaced_by']) ?? undefined,
    }),
    ...(typeof row['trace'] === 'string' && { trace: row['trace'] }),
    ...(attempts !== null && { excused: { attempts, waitedMs: numberOrNull(row['waited_ms']) } }),
  }
}

export function withFamily(row: Row): { readonly family: Family } | undefined {
  const { causes, parent, parent_start_ms: startMs } = row
  if (typeof causes !== 'string') return undefined
  const parentStartMs = numberOrNull(startMs) ?? undefined
  return { family: { causes, parent: textOrNull(parent) ?? undefined, parentStartMs } }
}

export function toDueJob(row: Row): DueJob {
  const job = toJob(row)
  const { id, token, fence } = job
  return { ...job, lease: { id, token, fence }, leaseMs: Number(row['lease_ms']) }
}

export function toSummary(row: Row): JobSummary {
  const { payload, fingerprint: _fingerprint, token: _token, ...visible } = toJob(row)
  const unknownEffects = (row['unknown_effects'] ?? []) as JobSummary['unknownEffects']
  return { ...visible, key: keyInPayload(payload), unknownEffects }
}

export function toReadStep(row: Row): ReadStep {
  return { step: toStep(row), stamp: numberOrNull(row['stamp']), isRest: row['is_rest'] === true }
}

function toStep(row: Row): StepRecord {
  const step = {
    name: String(row['name']),
    position: Number(row['position']),
    type: row['type'] as StepRecord['type'],
    state: row['state'] as StepRecord['state'],
    result: textOrNull(row['result']),
    resultVersion: Number(row['result_version']),
    fence: BigInt(String(row['fence'])),
    ...(typeof row['verdict'] === 'string' && { verdict: row['verdict'] as StepRecord['verdict'] }),
    ...(row['is_left_out'] === true && { isLeftOut: true as const }),
  }
  const delivery = textOrNull(row['delivery'])
  if (delivery === null) return step
  return {
    ...step,
    effect: {
      delivery,
      request: String(row['request']),
      requestHash: String(row['request_hash']),
      providerKey: String(row['provider_key']),
      attempts: Number(row['attempts']),
      keyGeneration: Number(row['key_generation']),
      looks: Number(row['looks']),
      // A new key that was not used yet has no first attempt.
      firstAttemptAgeMs: Number(row['first_attempt_age_ms'] ?? 0),
      lastAttemptAgeMs: Number(row['last_attempt_age_ms']),
      unknownAgeMs: numberOrNull(row['unknown_age_ms']),
      ...(typeof row['evidence'] === 'string' && { evidence: row['evidence'] }),
      ...(typeof row['facts'] === 'string' && { facts: row['facts'] }),
      ...(row['may_change'] === true && { mayChange: true }),
      ...(row['verdict'] === 'settled' && { mayStay: true }),
    },
  }
}

export function toEffect(row: Row): FoundEffect {
  return {
    id: String(row['id']),
    name: String(row['name']),
    requestHash: String(row['request_hash']),
    ...(row['is_shared'] === true && { isShared: true }),
    ...(Number(row['attempts']) > 1 && { isRepeated: true }),
  }
}

export function toUnaccounted(row: Row): UnaccountedEffect {
  return {
    id: String(row['operation_id']),
    scope: String(row['scope']),
    effect: String(row['name']),
    providerKey: String(row['provider_key']),
    applied: row['applied'] === true,
    ...(typeof row['cause'] === 'string' && { cause: row['cause'] as LeftCause }),
    ageMs: Number(row['age_ms']),
  }
}

export function toEvent(row: Row): JobEvent {
  return {
    atMs: Number(row['at_ms']),
    fence: BigInt(String(row['fence'])),
    event: row['event'] as JobEvent['event'],
    detail: textOrNull(row['detail']),
  }
}

export function effectAnswerOf(lease: Lease, result: PgResult | 'unresolved'): EffectAnswer {
  if (result === 'unresolved') return result
  const answer = result.rows[0]?.['answer']
  // An owner has seen the intent, so a fail-over has lost it.
  if (answer === null && lease.after !== undefined) return 'fenced'
  if (answer === null) throw new Error(`operation ${lease.id} has no effect of this name`)
  return (answer ?? 'fenced') as EffectAnswer
}

/** The answer to a batch: one letter for each row. */
export function flagsOf({ rows }: PgResult): string {
  return textOrNull(rows[0]?.['flags']) ?? ''
}

/** The answer to a batch: the positions, from 1, of the rows that succeeded. */
export function positionsOf({ rows }: PgResult): ReadonlySet<number> {
  return new Set(textOrNull(rows[0]?.['done'])?.split(',').map(Number))
}

export function toOutputPages(rows: readonly Row[]): OutputPage[] {
  return [...Map.groupBy(rows, (row) => row['place']).values()].map((page) => ({
    state: (page[0]?.['state'] ?? undefined) as OutputPage['state'],
    isCut: page[0]?.['is_cut'] === true,
    rows: page
      .filter((row) => row['name'] !== null)
      .map((row) => ({
        name: String(row['name']),
        result: textOrNull(row['result']),
        resultVersion: Number(row['result_version']),
      })),
  }))
}
