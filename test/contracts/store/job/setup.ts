/**
 * Setup for the cases of leased operations: a store, new jobs, leases, and short ways to lose one.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { JobEvent } from '../../../../src/contracts/store/job/job-event.ts'
import type {
  ClaimableKind,
  EffectIntent,
  JobRecord,
  JobStore,
  Lease,
  NewJob,
  NewStep,
  Release,
  StepRecord,
} from '../../../../src/contracts/store/job/job-store.ts'
import type { NewRecord } from '../../../../src/contracts/store/operation/operation-store.ts'
import type { OutboxRow } from '../../../../src/contracts/store/outbox/outbox-store.ts'
import type { CommitEnd } from '../../../../src/contracts/store/transaction/guarded-transaction.ts'
import type { End } from '../../../../src/domain/act/end.ts'
import type { OperationResolving } from '../../../../src/domain/act/resolve.ts'
import { fingerprint } from '../../../../src/fingerprint/fingerprint.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { OpenStore, StoreHarness } from '../../../../tools/conformance/store/harness.ts'
import { LEASE_MS } from '../../../../tools/conformance/store/transaction-kinds.ts'

export { LEASE_MS }
export const CLAIMS_MAX = 3
export const ACT = { actor: 'ops@example.com', reason: 'looked it up at the provider' }
/** Gives an operation its outcome whatever its calls are, and without an undo. */
export const FINAL: OperationResolving = { ...ACT, despiteCalls: true, final: true }
export const KIND: ClaimableKind = { kind: 'invoice.create', version: 1, leaseMs: LEASE_MS, claimsMax: CLAIMS_MAX }
const IDLE_MS = 30_000

export function jobOf(parts: Partial<NewJob> = {}): NewJob {
  const { value, mode } = fingerprint({ amount: 1 })
  return {
    id: randomUUID(),
    scope: '["conformance"]',
    token: randomUUID(),
    fingerprint: { value, mode, keyId: null },
    kind: KIND.kind,
    version: KIND.version,
    payload: '{"amount":1}',
    ...parts,
  }
}

/** The same operation from another caller. */
export function again(job: NewJob): NewJob {
  return { ...job, token: randomUUID() }
}

export function recordOf(job: Omit<NewJob, 'token'>, token: string, parts: Partial<NewRecord> = {}): NewRecord {
  const { id, scope, fingerprint: print } = job
  const stored = { fingerprint: print, outcomeVersion: 1, outcome: '"done"', retentionMs: DAY_MS }
  return { id, scope, token, state: 'succeeded', ...stored, ...parts }
}

export function endOf(record: NewRecord, by: string): End {
  return { id: record.id, outcome: record, by, keepsParked: true }
}

export function stepOf(name: string, parts: Partial<NewStep> = {}): NewStep {
  return { name, position: 0, type: 'transaction', state: 'done', result: '{"n":1}', resultVersion: 1, ...parts }
}

export function effectOf(name: string, parts: Partial<EffectIntent> = {}, position = 0): NewStep {
  const effect: EffectIntent = {
    delivery: 'keyed',
    request: '{"amount":100,"currency":"eur"}',
    requestHash: 'ab'.repeat(32),
    providerKey: `key-${randomUUID()}`,
    ...parts,
  }
  return { name, position, type: 'effect', state: 'intended', result: null, resultVersion: 1, effect }
}

export function releaseOf(parts: Partial<Release> = {}): Release {
  return { state: 'processing', dueInMs: 0, failed: false, reason: 'stopped', ...parts }
}

export function messageOf(): OutboxRow {
  const content = { payload: '{}', encoding: 'text', contentType: 'application/json', headers: '{}' } as const
  return { id: randomUUID(), lane: 0, topic: 'invoice.created.v1', orderingKey: null, ...content }
}

export interface JobBench {
  readonly opened: OpenStore<unknown>
  readonly jobs: JobStore<unknown>
  /** Claims a new operation. */
  readonly claim: (job?: NewJob) => Promise<Lease>
  /** Claims it with an effect whose call may be on its way. */
  readonly claimWithEffect: (parts?: Partial<EffectIntent>, job?: NewJob) => Promise<Lease>
  /** Lets every lease come to its end. */
  readonly expire: () => Promise<void>
  /** One try to take an operation over, at its newest fence. */
  readonly takeOver: (id: string, claimsMax?: number) => Promise<Lease | 'busy' | 'parked'>
  /** Takes an operation over that can be taken. */
  readonly successor: (id: string) => Promise<Lease>
  readonly find: (id: string) => Promise<JobRecord>
  readonly step: (id: string, name: string) => Promise<StepRecord>
  /** Runs a step whose work is one write of this name. */
  readonly runStep: (lease: Lease, name: string, outbox?: readonly OutboxRow[]) => Promise<string>
  readonly claimDue: (limit?: number) => Promise<readonly Lease[]>
  readonly messages: () => Promise<number>
  readonly happened: (id: string) => Promise<readonly JobEvent['event'][]>
}

export async function withJobs(harness: StoreHarness, run: (bench: JobBench) => Promise<void>): Promise<void> {
  const opened = await harness.open()
  try {
    await run(benchOf(opened, opened.store.jobs))
  } finally {
    await opened.close()
  }
}

function benchOf(opened: OpenStore<unknown>, jobs: JobStore<unknown>): JobBench {
  const find = async (id: string) => present(await jobs.find(id))
  const claim = async (job = jobOf()) => {
    const answer = await jobs.claim(job, LEASE_MS)
    assert(answer.kind === 'claimed', `claimed, not ${answer.kind}`)
    return { id: job.id, token: job.token, fence: answer.fence }
  }
  const takeOver = async (id: string, claimsMax = CLAIMS_MAX) => {
    const { token: former } = await find(id)
    const token = randomUUID()
    const answer = await jobs.takeOver({ id, former, token, leaseMs: LEASE_MS, claimsMax })
    assert(answer.kind !== 'unresolved')
    return answer.kind === 'claimed' ? { id, token, fence: answer.fence } : answer.kind
  }
  return {
    opened,
    jobs,
    find,
    claim,
    takeOver,
    async claimWithEffect(parts, job) {
      const lease = await claim(job)
      assert.equal(await jobs.writeStep(lease, effectOf('charge', parts)), 'stored')
      return lease
    },
    expire: () => opened.advance(LEASE_MS + 1),
    async successor(id) {
      const lease = await takeOver(id, 1_000)
      assert(typeof lease === 'object', 'it can be taken over')
      return lease
    },
    step: async (id, name) => present((await jobs.steps(id)).find((step) => step.name === name)),
    async runStep(lease, name, outbox = []) {
      const step = await jobs.openGuarded(lease, { idleTimeoutMs: IDLE_MS })
      // A refused step's first statement fails; the result of `commit` counts.
      await Promise.resolve()
        .then(() => opened.write(step.tx, name))
        .catch(() => {})
      const answer = await step.commit(stepOf(name), outbox)
      await step.rollback()
      return answer
    },
    claimDue: async (limit = 100) => (await jobs.claimDue([KIND], limit)).claimed.map(({ lease }) => lease),
    messages: async () => (await opened.store.outbox.read(0, [], 100, 1_000_000)).rows.length,
    happened: async (id) => (await jobs.history(id)).map(({ event }) => event),
  }
}

/** If a store's writers do not wait, the loser of a race may end before the winner commits, and so as a plain conflict. */
export function assertLost(opened: OpenStore<unknown>, end: CommitEnd, named: 'exists' | 'fenced'): void {
  if (end !== 'conflict' || opened.store.traits?.conflictsAtOnce !== true) assert.equal(end, named)
}

export function present<T>(value: T | undefined): T {
  assert(value !== undefined)
  return value
}

/** Without the members that change with time. */
export function still(job: JobRecord): Partial<JobRecord> {
  const { leaseLeftMs: _left, dueInMs: _due, ageMs: _age, startedAtMs: _started, life: _life, ...rest } = job
  return rest
}

/** Every write with this lease is fenced and changes nothing. The operation has an effect `charge`. */
export async function assertFenced(
  bench: JobBench,
  lease: Lease,
  job: NewJob = jobOf({ id: lease.id }),
): Promise<void> {
  const { jobs, opened } = bench
  const changes = [
    { to: 'attempt', attempt: 2, keyAgeMaxMs: null },
    { to: 'newKey', providerKey: 'another key' },
    { to: 'looked', looks: 1 },
    { to: 'done', result: '"late"', resultVersion: 1 },
    { to: 'refused', result: '"late"', resultVersion: 1 },
    { to: 'unknown' },
  ] as const
  const seen = async () => {
    const found = await jobs.find(lease.id)
    const steps = await jobs.steps(lease.id)
    const stored = steps.map(({ name, state, result, fence, effect }) => [name, state, result, fence, effect?.attempts])
    const { leaseLeftMs = null, dueInMs = null } = found ?? {}
    return { job: found && still(found), isHeld: leaseLeftMs !== null, isDue: dueInMs === 0, stored }
  }
  const [before, late] = [await seen(), await opened.count('late')]
  assert.deepEqual(await jobs.renew([{ lease, leaseMs: DAY_MS }]), ['lost'])
  assert.equal(await jobs.writeStep(lease, stepOf('late', { type: 'memo' })), 'fenced')
  assert.equal(await jobs.writeStep(lease, effectOf('late effect')), 'fenced')
  for (const change of changes) assert.equal(await jobs.changeEffect(lease, 'charge', change), 'fenced', change.to)
  assert.equal(await bench.runStep(lease, 'late', [messageOf()]), 'fenced')
  assert.equal(await jobs.complete(lease, recordOf(job, lease.token, { outcome: '"late"' })), 'fenced')
  for (const state of ['processing', 'unknown', 'parked'] as const) {
    assert.equal(await jobs.release(lease, releaseOf({ state, failed: true })), 'fenced')
  }
  assert.deepEqual(await seen(), before)
  assert.equal(await opened.count('late'), late)
  assert.equal(await bench.messages(), 0)
}
