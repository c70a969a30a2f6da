/**
 * The flow of `once.admin.resolveAll`: one proof for the calls in doubt of a kind. Each passes the checks of a person's `resolve`.
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import type { JobSummary } from '../../contracts/store/job/job-store.ts'
import type { Reconciled } from '../../domain/effect/options.ts'
import { idInResult } from '../../domain/effect/repair-evidence.ts'
import { withoutNumber } from '../../domain/job/step/round-names.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { showsMoney } from '../../domain/payment/facts.ts'
import { integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { checkAct } from '../actor-and-reason.ts'
import { awaitsCheck } from '../evidence/call-evidence.ts'
import { plainText } from '../evidence/duplicate-id-check.ts'
import { effectProof, subjectOf, weigh } from '../evidence/evidence.ts'
import { resolve } from '../repair/resolve.ts'
import { batchLimitsOf, type PacedReport, type PaceOptions, runInBatches } from './batch-loop.ts'

export interface CallsOfKind {
  readonly kind: string
  /** The name in `op.effect`. It is required, so that settling e-mails never settles a charge that has no `facts`. */
  readonly effect: string
}

export interface ResolveAllOptions extends Act, Omit<PaceOptions, 'dryRun'> {
  /** The `total` of the dry run. Without it, the call is that dry run. */
  readonly confirm?: number | undefined
}

type Call = Pick<JobSummary, 'id' | 'scope' | 'key'> & { readonly effect: string }

export interface ResolveAllReport extends PacedReport<Call> {
  /** Only `resolved` changes something. `changed`: `confirm` is not the number of calls that match now. */
  readonly answer: 'resolved' | 'planned' | 'changed'
  /** The calls that `total` does not include, by their cause: `money`, `encrypted`, or the code of an objection. */
  readonly leftOut: Readonly<Record<string, { readonly count: number; readonly message: string }>>
}

const WHERE = 'once.admin.resolveAll'
const PAGE_JOBS = 500
const MONEY = { code: 'money', message: 'A call with an amount or a direction is only resolved by itself.' }
const ENCRYPTED = { code: 'encrypted', message: 'Its facts may have an amount, and this process lacks their key.' }

export async function resolveAll<Tx>(
  engine: Engine<Tx>,
  filter: CallsOfKind,
  given: Reconciled<unknown>,
  options: ResolveAllOptions,
): Promise<ResolveAllReport> {
  checkAct(options)
  refuseUnknownOptions(WHERE, options, ['actor', 'reason', 'confirm', 'limit', 'perSecond', 'onProgress', 'signal'])
  refuseUnknownOptions(WHERE, filter, ['kind', 'effect'])
  if (![filter?.kind, filter?.effect].every((name) => typeof name === 'string' && name !== ''))
    throw new TypeError(`${WHERE} needs a kind of job and the name of an effect`)
  const proof = effectProof(engine, 'resolveAll', given)
  if (proof.state === 'done' && idInResult(proof.result) !== undefined)
    throw new TypeError(`${WHERE}: one id cannot belong to many calls. Write null in its place`)
  const confirm = integerOption(`${WHERE} confirm`, options.confirm, { min: 0, max: 2 ** 31, default: -1 })
  const limits = batchLimitsOf(WHERE, options)
  if (engine.store.calls === undefined && engine.store.callFinder === undefined)
    throw unsupportedByStore(new TypeError(`${WHERE}: the store "${engine.store.name}" may not keep facts`))
  const calls: Call[] = []
  const leftOut: Record<string, { count: number; message: string }> = {}
  for await (const { id, scope, key, effect } of inDoubt(engine, filter)) {
    if (limits.signal?.aborted === true) break
    const subject = await subjectOf(engine, { id, name: effect })
    if (subject.call === undefined || awaitsCheck(subject.call)) continue
    const facts = plainText(engine, effect, { id, result: subject.call.effect?.facts ?? '{}' }, 'facts')
    const ofFacts = typeof facts !== 'string' ? ENCRYPTED : showsMoney(facts) ? MONEY : undefined
    const cause = ofFacts ?? (await weigh(engine, subject, proof)).objections[0]
    if (cause === undefined) calls.push({ id, scope, key, effect })
    else leftOut[cause.code] = { count: (leftOut[cause.code]?.count ?? 0) + 1, message: cause.message }
  }
  const answer = confirm < 0 ? 'planned' : confirm === calls.length ? 'resolved' : 'changed'
  const by = { actor: options.actor, reason: options.reason, checkEvidence: true }
  const pace = { ...limits, dryRun: answer !== 'resolved' }
  const report = await runInBatches<Call>(pace, {
    async *pages() {
      yield calls
    },
    done: ['resolved'],
    async act(batch) {
      const answers: string[] = []
      for (const { id, effect } of batch) answers.push(await resolve(engine, { id, effect }, given, by))
      return answers
    },
  })
  return { answer, ...report, leftOut }
}

async function* inDoubt<Tx>({ store }: Engine<Tx>, { kind, effect }: CallsOfKind) {
  for (let after: string | undefined, isFull = true; isFull;) {
    const jobs = await store.jobs.list({ states: ['unknown', 'parked'], limit: PAGE_JOBS, after })
    for (const job of jobs.filter((one) => one.kind === kind))
      for (const { name } of job.unknownEffects) if (withoutNumber(name) === effect) yield { ...job, effect: name }
    after = jobs.at(-1)?.id
    isFull = jobs.length === PAGE_JOBS
  }
}
