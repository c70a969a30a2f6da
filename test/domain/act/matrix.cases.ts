/** The states of a job, the acts on it, and all that a store shows of the job afterwards. */
import { randomUUID } from 'node:crypto'
import type { VersionedAct } from '../../../src/contracts/store/admin-act.ts'
import type { Lease, NewJob, Release } from '../../../src/contracts/store/job/job-store.ts'
import type { UndoableJobAct } from '../../../src/contracts/store/job/job-view.ts'
import type { NewRecord } from '../../../src/contracts/store/operation/operation-store.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { accountForCall, undoAccount } from '../../../src/domain/act/account.ts'
import { type Cancel, cancelJob } from '../../../src/domain/act/cancel.ts'
import { type End, endJob } from '../../../src/domain/act/end.ts'
import { handOverJob } from '../../../src/domain/act/hand-over.ts'
import { reportCall, resolveCall, resolveEffect } from '../../../src/domain/act/proof.ts'
import type { EffectProof } from '../../../src/domain/act/proof-verdict.ts'
import { acceptChangedCalls, redriveJob } from '../../../src/domain/act/redrive.ts'
import { closeRefusedJob, rerunJob } from '../../../src/domain/act/refused-job.ts'
import { type OperationResolving, resolveJob } from '../../../src/domain/act/resolve.ts'
import { type Signal, signalJob } from '../../../src/domain/act/signal.ts'
import { undoOnJob } from '../../../src/domain/act/undo.ts'
import { newRunId } from '../../../src/domain/stored/runs-per-key.ts'
import { ACT, effectOf, KIND, recordOf, releaseOf, stepOf } from '../../contracts/store/job/setup.ts'

export interface Scene {
  readonly store: Store<unknown>
  readonly job: NewJob
}

type Move = (scene: Scene, act?: VersionedAct) => Promise<unknown>
type Work = (scene: Scene, lease: Lease) => Promise<unknown>

const PROVIDER = { actor: 'provider', reason: 'evt_1' }
const REJECTED = { state: 'rejected', outcome: '{"code":"X"}' } as const
const NOT_APPLIED = { state: 'rejected', notApplied: true, outcome: null } as const
const FAILED = { failed: true, reason: 'Error: card 4242', dueInMs: 60_000 } as const
const PARKED = { ...FAILED, state: 'parked', dueInMs: null } as const
const UNKNOWN = { ...PARKED, state: 'unknown' } as const

const keyOf = ({ job }: Scene) => `key-${job.id}`
const chargeOf = (id: string) => ({ state: 'done', result: `{"id":"${id}"}`, resultVersion: 1 }) as const
const outcomeOf = ({ job }: Scene, parts: Partial<NewRecord> = REJECTED) => recordOf(job, randomUUID(), parts)

function inOrder(...moves: readonly Move[]): Move {
  return async (scene) => {
    const answers = []
    for (const move of moves) answers.push(await move(scene))
    return answers
  }
}

/** Claims the job, does the works, and gives it back if there is a `release`. */
function owned(works: readonly Work[], release?: Partial<Release>, parts?: Partial<NewJob>): Move {
  return async (scene) => {
    const { store, job } = scene
    const lease = { id: job.id, token: job.token, fence: 1n }
    await store.jobs.claim({ ...job, ...parts }, 600_000)
    for (const work of works) await work(scene, lease)
    if (release !== undefined) await store.jobs.release(lease, releaseOf(release))
  }
}

const memo =
  (name: string, position: number, resultVersion: number): Work =>
  ({ store }, lease) =>
    store.jobs.writeStep(lease, stepOf(name, { type: 'memo', position, resultVersion }))
const change =
  (to: Parameters<Store<unknown>['jobs']['changeEffect']>[2]): Work =>
  ({ store }, lease) =>
    store.jobs.changeEffect(lease, 'charge', to)
const complete =
  (parts: Partial<NewRecord>): Work =>
  ({ store, job }, lease) =>
    store.jobs.complete(lease, recordOf(job, lease.token, parts))
const intend: Work = (scene, lease) =>
  scene.store.jobs.writeStep(lease, effectOf('charge', { providerKey: keyOf(scene) }))
const ANSWER = change({ to: 'done', result: '{"id":"ch_1"}', resultVersion: 1, attempt: 1 })
const CHARGE = [intend, ANSWER]
const DOUBT = [intend, change({ to: 'unknown' })]
const SECOND_ATTEMPT = change({ to: 'attempt', attempt: 2, keyAgeMaxMs: null })
const SECOND_KEY: Work = (scene, lease) => change({ to: 'newKey', providerKey: `${keyOf(scene)}-2` })(scene, lease)
const TIME_OUT = [memo('paid', 0, 2_003), memo('paid#signal', -1, 2_003)]
const refusedAs = (state: 'unread' | 'half-done', parts?: Partial<NewJob>) =>
  owned(
    [
      intend,
      change({ to: 'refused', result: null, resultVersion: 1, attempt: 1 }),
      complete({ ...REJECTED, refused: { state, reason: 'EffectRefused: charge' } }),
    ],
    undefined,
    parts,
  )

const enqueue =
  (delayMs: number, parts?: Partial<NewJob>): Move =>
  ({ store, job }) =>
    store.jobs.enqueue({ ...job, ...parts }, delayMs)
const cancel =
  (parts?: Partial<Cancel>): Move =>
  (scene, act = ACT) =>
    cancelJob(scene.store.jobs, { id: scene.job.id, withRuns: true, outcome: outcomeOf(scene), act, ...parts })
const signal =
  (parts?: Partial<Signal>): Move =>
  ({ store, job: { id } }, act = ACT) =>
    signalJob(store.jobs, { id, kind: KIND.kind, name: 'paid', result: '1', resultVersion: 2_004, act, ...parts })
const resolve =
  (parts: Partial<NewRecord>, how?: Partial<OperationResolving>): Move =>
  (scene, act = ACT) =>
    resolveJob(scene.store.jobs, outcomeOf(scene, parts), { ...act, despiteCalls: false, final: false, ...how })
const end =
  (parts: Partial<End>): Move =>
  (scene) =>
    endJob(scene.store.jobs, { id: scene.job.id, outcome: outcomeOf(scene), by: 'newer', ...parts })
const prove =
  (proof: EffectProof): Move =>
  ({ store, job: { id } }, act = ACT) =>
    resolveEffect(store.jobs, { id, name: 'charge' }, proof, { ...act, delayMs: 60_000 })
const webhook =
  (proof: EffectProof): Move =>
  (scene) =>
    resolveEffect(scene.store.jobs, { providerKey: keyOf(scene) }, proof, PROVIDER)
const callOf = (scene: Scene) => {
  return {
    id: scene.job.id,
    name: 'charge',
    requestHash: 'ab'.repeat(32),
    providerKey: keyOf(scene),
    attempt: 1,
    ageMs: 0,
  }
}
const undo =
  (act: UndoableJobAct): Move =>
  ({ store, job: { id } }) =>
    undoOnJob(store.jobs, act, act === 'effect.resolve' ? `${id}/charge` : id, ACT)
const redrive: Move = ({ store, job }, act = ACT) => redriveJob(store.jobs, job.id, act)
/** Answers name the new run, so every store must get the same id for it. */
const runIds = new WeakMap<NewJob, string>()
const rerun: Move = ({ store, job }, act = ACT) => {
  const runId = runIds.get(job) ?? newRunId(job.id)
  runIds.set(job, runId)
  return rerunJob(store.jobs, job.id, runId, act)
}
const account: Move = (scene) => accountForCall(scene.store.jobs, keyOf(scene), ACT)
const handOver: Move = ({ store, job: { id, token } }, act = ACT) =>
  handOverJob(store.jobs, { id, token, kind: 'finish:x', payload: '{}' }, act)
const stale =
  (move: Move): Move =>
  (scene) =>
    move(scene, { ...ACT, ifVersion: '000000000000' })
const fresh =
  (move: Move): Move =>
  async (scene) =>
    await move(scene, { ...ACT, ifVersion: await (await scene.store.evidence?.())?.version(scene.job.id) })

const WAITING = owned([memo('paid', 0, 2_003)], { dueInMs: 60_000, waitsFor: 'paid#signal' })
const EARLY = { compensatesEarly: true } as const
const REQUEST = { kind: null, payload: null }

export const STATES: Readonly<Record<string, Move>> = {
  missing: async () => {},
  due: enqueue(0),
  delayed: enqueue(60_000),
  'delayed, with an early compensation': enqueue(60_000, EARLY),
  held: owned([]),
  'held, with an open call': owned([intend]),
  'in backoff': owned([], FAILED),
  'in backoff, with an open call': owned([intend], FAILED),
  parked: owned([], PARKED),
  'parked after a charge': owned(CHARGE, PARKED),
  'charged at the second attempt': owned([intend, SECOND_ATTEMPT, ANSWER], FAILED),
  unknown: owned(DOUBT, UNKNOWN),
  'unknown under a second key': owned([intend, SECOND_KEY, SECOND_ATTEMPT], UNKNOWN),
  'proven by a person': inOrder(owned(DOUBT, UNKNOWN), prove(chargeOf('wrong'))),
  compensating: owned([...CHARGE, memo('#rejected', 1_000, 2_002)], FAILED),
  cancelling: inOrder(owned(CHARGE, FAILED), cancel()),
  'cancelling before its first step': inOrder(enqueue(0, EARLY), cancel()),
  waiting: WAITING,
  signalled: inOrder(WAITING, signal()),
  'timed out': owned(TIME_OUT, FAILED),
  'timed out, and resolved': inOrder(owned([...CHARGE, ...TIME_OUT], PARKED), resolve(NOT_APPLIED)),
  succeeded: owned([...CHARGE, complete({})]),
  rejected: owned([intend, complete(REJECTED)]),
  cancelled: inOrder(enqueue(0), cancel()),
  refused: refusedAs('unread'),
  'refused, and half done': refusedAs('half-done'),
  'refused, and running again': inOrder(refusedAs('unread'), rerun),
  'refused after an early compensation, and running again': inOrder(refusedAs('unread', EARLY), rerun),
  'resolved as succeeded': inOrder(owned(CHARGE, PARKED), resolve({})),
  'resolved as not applied': inOrder(owned(CHARGE, PARKED), resolve(NOT_APPLIED)),
  'resolved despite its call': inOrder(owned(DOUBT, UNKNOWN), resolve({}, { despiteCalls: true })),
  'a request that its caller has left': owned(CHARGE, FAILED, REQUEST),
  'a parked request': owned(CHARGE, PARKED, REQUEST),
}

export const ACTS: Readonly<Record<string, Move>> = {
  cancel: cancel(),
  'cancel, dry': cancel({ dryRun: true }),
  'cancel, withholding': cancel({ withholds: true }),
  'cancel, by id': cancel({ withRuns: false, onlyJobs: true }),
  'cancel, fresh version': fresh(cancel()),
  'cancel, stale version': stale(cancel()),
  signal: inOrder(signal(), signal()),
  'signal, payment': signal({ isPayment: true }),
  'signal, stale version': stale(signal()),
  redrive,
  'redrive, long reason': (scene) => redrive(scene, { ...ACT, reason: 'why '.repeat(200) }),
  'redrive, fresh version': fresh(redrive),
  'redrive, stale version': stale(redrive),
  'redrive and undo': inOrder(redrive, undo('operation.redrive')),
  'redrive, signal and undo': inOrder(redrive, signal(), undo('operation.redrive')),
  'accept changed calls': ({ store, job }) => acceptChangedCalls(store.jobs, job.id, ACT),
  'resolve as succeeded': resolve({}),
  'resolve as not applied': resolve(NOT_APPLIED),
  'resolve, final': resolve(NOT_APPLIED, { despiteCalls: true, final: true }),
  'resolve, stale version': stale(resolve({})),
  'resolve and undo': inOrder(resolve(NOT_APPLIED), undo('operation.resolve')),
  'hand over': handOver,
  'hand over and undo': inOrder(handOver, undo('operation.finish')),
  end: end({ keepsParked: true }),
  outdate: end({}),
  'outdate, replaying': end({ replays: true }),
  'proof of a charge': prove(chargeOf('ch_1')),
  'proof that nothing was applied': prove({ state: 'notApplied' }),
  'proof, stale version': stale(prove(chargeOf('ch_1'))),
  'proof and undo': inOrder(prove(chargeOf('ch_1')), undo('effect.resolve')),
  'webhooks of two charges': inOrder(webhook(chargeOf('ch_2')), webhook(chargeOf('ch_2')), webhook(chargeOf('ch_3'))),
  'webhook and undo': inOrder(webhook(chargeOf('ch_1')), undo('effect.resolve'), undo('operation.resolve')),
  'late answer': (scene) => resolveCall(scene.store.jobs, callOf(scene), chargeOf('ch_2'), PROVIDER),
  'doubt, and its end': inOrder(
    (scene) => reportCall(scene.store.jobs, callOf(scene), 'doubted', PROVIDER),
    webhook({ state: 'notApplied' }),
  ),
  rerun,
  'rerun, stale version': stale(rerun),
  close: ({ store, job }) => closeRefusedJob(store.jobs, job.id, ACT),
  account: inOrder(webhook(chargeOf('ch_2')), account, account, webhook(chargeOf('ch_2'))),
  'account and undo': inOrder(webhook(chargeOf('ch_2')), account, (scene) =>
    undoAccount(scene.store.jobs, keyOf(scene), ACT),
  ),
}

/** The look-up comes last, because it makes an operator's outcome final. */
export async function shown({ store, job: { id } }: Scene): Promise<object> {
  const { jobs } = store
  const found = await jobs.find(id)
  const due = found?.dueInMs === null ? 'never' : found?.dueInMs === 0 ? 'now' : 'later'
  const runs = await Promise.all((await jobs.runs.ofKey(id)).map((run) => jobs.find(run)))
  const facts = {
    job: found && [found.state, found.kind, found.version, found.payload, found.claims, found.failures, found.reason],
    schedule: found && [due, found.leaseLeftMs !== null, found.wait?.name, found.run?.replacedBy],
    runs: runs.map((run) => run?.state),
    history: (await jobs.history(id)).map(({ event, detail }) => `${event}: ${detail}`),
    steps: (await jobs.steps(id))
      .map(({ name, state, result, effect }) =>
        [name, state, result, effect?.providerKey, effect?.looks, effect?.mayChange].join(' '),
      )
      .sort(),
    listed: (await jobs.left.listed({ id }))
      .map(({ providerKey, applied, cause }) => [providerKey, applied, cause].join(' '))
      .sort(),
    refused: (await jobs.refused.find(id))?.state,
    audit: (await (await store.inspector?.())?.audit(id))?.map(({ act }) => act),
    provisional: (await store.repairs?.provisional(id))?.state,
  }
  const record = await store.operations.lookup(id)
  return {
    ...facts,
    record: record && [record.state, 'outcome' in record && [record.outcome, record.notApplied === true]],
  }
}
