/**
 * Define kind: `once.define`. It checks the options, and builds the methods that start, signal, cancel and run the kind's jobs.
 *
 * @module
 */

import { withDerivedSecrets } from '../../../encryption/derived-secrets.ts'
import { ringWithin } from '../../../encryption/key-ring.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { isOnceError } from '../../../shared/errors.ts'
import { withIdsAsText } from '../../../shared/object-id.ts'
import { refuseUnknownOptions, shown } from '../../../shared/options.ts'
import { InvalidPayload } from '../../../shared/standard-schema.ts'
import { withoutScope } from '../../claim/limits.ts'
import { type Call, called } from '../../operation/call-event.ts'
import type { Engine } from '../../operation/engine.ts'
import { firstAttempt } from '../../operation/identify-and-fingerprint.ts'
import { handleOf } from '../../operation/in-callers-transaction.ts'
import { hasMissingValue } from '../../operation/missing-value.ts'
import type { RequestedJob } from '../../operation/new-job-record.ts'
import { withSavepointToken } from '../../operation/optional-store-methods.ts'
import { isSmallNumber } from '../../operation/weak-key.ts'
import { forEachSpelling, refuseSecondRefund } from '../../payment/refund-kind.ts'
import { ALL_SENDERS } from '../../retention/retry-horizon-check.ts'
import {
  admitLateCall,
  causeAround,
  causeSourceAround,
  joinedOf,
  refuseOwnJob,
  type WorkInTransaction,
  workInOwnStore,
  workInTransaction,
} from '../../transaction/current-work.ts'
import { isRolledBack } from '../../transaction/late-writes.ts'
import { cancelByKind } from '../cancel/kind-method.ts'
import { type AllKindOptions, KIND_OPTIONS, type LiveKindOptions } from '../define-options.ts'
import { rememberKeyRing } from '../encryption/known-key-rings.ts'
import { stateEncryptionOfKind } from '../encryption/stated-encryption.ts'
import type { Tie } from '../family/cause.ts'
import { readersOf } from '../follow/readers.ts'
import {
  CHECKED_TEXT,
  type DefinedKind,
  DIGESTS,
  type Job,
  type KeyedKind,
  KIND_NAME,
  kinds,
  OUR_KEYS,
  PARENT,
  RANDOM_KEY,
} from '../kind.ts'
import { batchingOf, handlerOfOne } from '../kind-options/batch.ts'
import { costMs, declareLimit } from '../kind-options/limit.ts'
import type { KindSchedules } from '../kind-schedules.ts'
import { Naming, type NamingOptions } from '../naming/naming.ts'
import { type LeaseSettings, WAIT_OPTIONS } from '../options.ts'
import { callWithStored, checkedStart, refuseInvalid } from '../payload/checked-payload.ts'
import { encodeJob } from '../payload/encode-job.ts'
import { jobOf } from '../payload/stored-job.ts'
import { owner, runWanted } from '../run.ts'
import { type StartOptions, startSettings } from '../start/options.ts'
import { type Start, type Started, startAlone, startIn, startJoined } from '../start/start.ts'
import { startMany } from '../start/start-many.ts'
import type { WorkerWakeups } from '../start/worker-wakeups.ts'
import { keepingEarlyError, type LiveOp } from '../step/op.ts'
import { inheritPassed } from '../step/passed-time.ts'
import { refundsBySignal } from '../step/refund-job.ts'
import { tenantsOf } from '../tenant/set-limit.ts'
import { deliveriesOf } from '../wait/deliver.ts'
import { failedRefundsOf } from '../wait/failed-refund.ts'
import { signalsOf } from '../wait/kind-methods.ts'
import { handlerCountsOf, handlersOf } from './handlers.ts'

/** `once.define` adds those methods, because schedules build on jobs. */
type WithoutSchedules<Tx, Payload, Result> = Omit<KeyedKind<Tx, Payload, Result>, keyof KindSchedules<Payload>>

const isChange = (started: Started): boolean => started !== 'exists'

export function defineKind<Tx, Payload, Result>(
  engine: Engine<Tx>,
  wake: Pick<WorkerWakeups, 'notify' | 'notifySoon'>,
  name: string,
  declared: LiveKindOptions<Tx, Payload, unknown>,
  isRefund = false,
): WithoutSchedules<Tx, Payload, Result> {
  if (typeof name !== 'string' || !KIND_NAME.test(name)) {
    throw new TypeError(`once.define: the name of a kind takes 1 to 100 letters, digits and . _ -, got ${shown(name)}`)
  }
  const checked = KIND_OPTIONS.read<typeof declared & AllKindOptions>(
    'once.define',
    engine.horizons.grown(declared) as never,
  )
  const batch = batchingOf(declared, checked, engine.store.jobs.claimAlong !== undefined, isRefund)
  const options = batch === undefined ? declared : { ...declared, handler: handlerOfOne(batch) }
  if (typeof options.handler !== 'function') throw new TypeError('once.define needs handler, a function')
  const ring = ringWithin(engine.ring, options.encryption ?? undefined)
  if (ring !== undefined) rememberKeyRing(engine, ring)
  const isOurKey = OUR_KEYS in options
  const secrets = options.encryption ? withDerivedSecrets(engine.secrets, ring) : undefined
  const encryption = ring && { ring, outcome: true, secrets }
  const eventName = isOurKey ? withoutScope(name) : name
  const naming = new Naming(name, options as NamingOptions<unknown>)
  const own: LeaseSettings = {
    ...checked,
    naming,
    batch,
    isRefund,
    claimPayment: isRefund
      ? async (step) => (await owner.get()).refundClaims(engine, name, checked.retentionMs)(step)
      : undefined,
    encryption,
    kind: name,
    eventName,
    countsWaits: options.failuresMax !== undefined,
    handlerCounts: handlerCountsOf(options),
  }
  const store = engine.flow.origin?.store
  const refunds = options.whenUnused === undefined ? undefined : refundsBySignal(options.whenUnused, own, store)
  const settings: LeaseSettings = { ...own, refunds }
  const isTrusted = ({ key, attempt: { scope } }: RequestedJob) => {
    if (isOurKey) return true
    // The scope of `add` has the kind's name, which may be `drop-null`.
    if (hasMissingValue(scope)) return hasMissingValue(name) && ![scope.replaceAll(name, ''), key].some(hasMissingValue)
    // Here a small number is the id of one of the first rows, and no counter of a client.
    return options.key !== undefined && isSmallNumber(key)
  }
  const handlers = handlersOf(options, settings)
  // The kind of a webhook route stores only that route's events.
  if (!isOurKey) stateEncryptionOfKind(engine, name, options.encryption)
  engine.horizons.state(`Job "${name}"`, settings, ALL_SENDERS)
  const ofKind = {
    kind: name,
    retentionMs: settings.retentionMs,
    hasLine: settings.limit?.perScope === undefined ? undefined : true,
    compensatesEarly: settings.whenCancelled === 'compensate' || undefined,
  } as const
  const wantedOf = (job: Job<Payload>, isLatest = false): RequestedJob => {
    // A delay passed here by mistake would otherwise be ignored.
    refuseUnknownOptions(`a job of ${name}`, job, ['scope', 'key', 'payload', 'madeAt'])
    const { scope, key, payload, madeAt } = job
    // A request without a body is the caller's mistake, like any other payload that does not fit.
    if (payload === undefined && settings.schema !== undefined)
      throw new InvalidPayload(name, [{ message: 'The payload is missing' }], 'is missing')
    if (payload === undefined)
      throw inOwnWords(new TypeError(`a job of ${name} needs a payload; pass null if it has none`))
    if (isRefund) refuseSecondRefund(name, naming, job, isLatest)
    const attemptWith = (one: unknown) =>
      firstAttempt(engine, { scope, key, payload: one, madeAt, ignoreMembers: checked.ignoreMembers }, name)
    const text = encodedFirst(job, engine.jobPayloadBytesMax, attemptWith)
    const first = isRefund && naming.hasTenants ? forEachSpelling(payload, attemptWith) : attemptWith(payload)
    const keying = { secrets: secrets && (() => secrets), key: RANDOM_KEY in job ? key : undefined }
    const attempt = { ...first, fingerprint: { ...first.fingerprint, ...keying } }
    const digests = (job as { [DIGESTS]?: Uint8Array })[DIGESTS]
    return { attempt, key, payload: text, digests, ...ofKind }
  }
  const { schema, limit } = settings
  const toStore = async (given: RequestedJob, checkedText?: string): Promise<RequestedJob> => {
    let wanted = given
    if (checkedText !== undefined) wanted = { ...given, payload: checkedText }
    else if (schema !== undefined) wanted = await checkedStart(schema, given, engine.jobPayloadBytesMax)
    // A worker can only warn about a cost that fails.
    if (limit?.cost !== undefined) costMs(limit, jobOf(wanted.payload).payload)
    if (encryption === undefined) return wanted
    const { encryptedPayload } = await owner.get()
    return { ...wanted, payload: encryptedPayload(wanted.payload, name, wanted.attempt.scope, encryption) }
  }
  const prepared = async (job: Job<Payload>, startOptions: StartOptions): Promise<Start<Tx>> => {
    const [cause, tie] = [causeAround(), (job as { [PARENT]?: Tie } | undefined)?.[PARENT]]
    naming.freshKeys?.refuseWhenExists(job?.key, startOptions?.whenExists)
    const given = wantedOf(job, startOptions?.whenExists === 'latest')
    const wanted = await toStore(given, (job as { [CHECKED_TEXT]?: string })[CHECKED_TEXT])
    refuseOwnJob(wanted.attempt.id, name)
    if (isRefund) causeSourceAround()?.startsRefund?.()
    inheritPassed(engine, wanted.attempt.id, workInTransaction()?.id)
    return {
      engine,
      name,
      wanted,
      settings,
      how: startSettings(startOptions),
      // A refund is owed, whatever the names of its payer.
      isOurKey: OUR_KEYS in job || tie?.payer !== undefined || isTrusted(wanted),
      cause,
      tie,
    }
  }
  const callName = `${name}.start`
  const startOutside = async (job: Job<Payload>, startOptions: StartOptions, ended?: WorkInTransaction) => {
    naming.freshKeys?.refuseRepeatable(job?.key, 'add')
    const start = await prepared(job, startOptions)
    if (ended !== undefined) await admitLateCall(ended, callName)
    const started = await startAlone(start)
    if (isChange(started)) wake.notify(name, start.how.delayMs)
    return started
  }
  const join = (preparing: Start<Tx> | Promise<Start<Tx>>, work: WorkInTransaction, number?: number) => {
    let delayMs = 0
    const call = async (turn: Promise<unknown>) => {
      const start = await preparing
      delayMs = start.how.delayMs
      await turn
      return await startJoined(start, work)
    }
    return joinedOf(work).run(
      call,
      { name: callName, isMade: isChange, afterCommit: () => wake.notify(name, delayMs) },
      number,
    )
  }
  const receiving = { engine, wake, kind: name, ring, naming, refunds }
  const kind: WithoutSchedules<Tx, Payload, Result> = {
    name,
    version: settings.version,
    job: (payload) => ({ ...naming.ofPayload(payload), payload }),
    add(payload, startOptions) {
      // Not async, because a joined start has to return its own promise.
      try {
        return kind.start(kind.job(payload), startOptions)
      } catch (error) {
        return refuseInvalid(name, schema, payload, error)
      }
    },
    start(job, startOptions = {}) {
      const work = workInOwnStore(engine)
      if (work === undefined) return startOutside(job, startOptions)
      if (!work.open) return startOutside(job, startOptions, work)
      return join(prepared(job, startOptions), work)
    },
    async startIn(given, job, startOptions = {}) {
      const tx = handleOf(engine, given)
      const work = workInTransaction()
      if (work?.open !== true) naming.freshKeys?.refuseRepeatable(job?.key, 'add')
      // The caller may change its objects once this call has returned. `write` gets an error, unless the savepoint token fails first.
      const preparing = prepared(job, startOptions)
      preparing.catch(() => {})
      const call = (turn?: Promise<unknown>) => {
        const write = async (savepointToken?: unknown) => {
          if (turn !== undefined) await turn
          return startIn(await preparing, tx, savepointToken)
        }
        // Nothing is awaited before `withSavepointToken`, or the caller's next statement would come first.
        return withSavepointToken(engine.store, tx, write)
      }
      // A schema may take longer than the rest of a work that does not await this call.
      const started = await (schema !== undefined && work?.open === true ? joinedOf(work).run(call) : call())
      if (!isChange(started)) return started
      const { delayMs } = (await preparing).how
      if (work?.open === true) joinedOf(work).afterCommit.push(() => wake.notify(name, delayMs))
      else if (delayMs === 0) wake.notifySoon(name)
      return started
    },
    startMany(jobs, manyOptions = {}) {
      const work = workInOwnStore(engine)
      const open = work?.open === true ? work : undefined
      const unguarded: typeof prepared = async (job, startOptions) => {
        naming.freshKeys?.refuseRepeatable(job?.key, 'startMany')
        return await prepared(job, startOptions)
      }
      const starter = {
        name,
        prepared: open === undefined ? unguarded : prepared,
        stored: (delayMs?: number) => wake.notify(name, delayMs),
        join,
      }
      if (work !== undefined && (open === undefined || isRolledBack(work)))
        return admitLateCall(work, callName).then(() => startMany(starter, jobs, manyOptions, undefined))
      const starting = startMany(starter, jobs, manyOptions, open)
      return open === undefined ? starting : joinedOf(open).hold(starting)
    },
    ...signalsOf(receiving),
    ...deliveriesOf(receiving),
    ...(isRefund && failedRefundsOf(receiving)),
    ...tenantsOf(receiving, limit),
    ...readersOf<Tx, Result>(engine, settings, naming),
    cancel: (job) => cancelByKind(engine, wake, name, settings.retentionMs, naming, job),
    run(job, runOptions = {}) {
      const run = { ...settings, ...WAIT_OPTIONS.read(`${name}.run`, runOptions), versions: [...handlers.keys()] }
      const handler = (op: LiveOp<Tx>, payload: unknown) =>
        op.version === settings.version
          ? options.handler(op, payload as Payload)
          : handlers.get(op.version)?.(op, payload as Payload)
      const handle = (op: LiveOp<Tx>) =>
        schema === undefined ? handler(op, withIdsAsText(job.payload)) : callWithStored(engine, handler, op, settings)
      const flow = async (call?: Call) => {
        naming.freshKeys?.refuseRepeatable(job?.key, 'run')
        const wanted = await toStore(wantedOf(job))
        return await runWanted<Tx, never, never>(
          engine,
          wanted,
          keepingEarlyError(handle),
          run,
          isTrusted(wanted),
          call,
        )
      }
      const { events } = engine.reporter
      return events.isHeard && !isOurKey ? called(events, 'run', name, undefined, flow) : flow()
    },
  }
  declareLimit(engine.registry, name, limit)
  if (checked.whenCancelled === 'compensate') engine.registry.compensatingEarly.set(name, checked.version)
  else engine.registry.compensatingEarly.delete(name)
  kinds.set(kind, {
    name,
    settings,
    store,
    handlers,
    concurrency: checked.concurrency,
    starter: { prepared, join },
  } as DefinedKind<unknown>)
  return kind
}

/** Encoding stops at the limit, while a fingerprint reads the whole payload. For other faults, the fingerprint's error comes first. */
function encodedFirst(
  { key, payload }: Job<unknown>,
  bytesMax: number,
  fingerprint: (payload: unknown) => unknown,
): string {
  try {
    return encodeJob(key, payload, bytesMax)
  } catch (error) {
    fingerprint(isOnceError(error, 'OUTCOME_TOO_LARGE') ? null : payload)
    throw error
  }
}
