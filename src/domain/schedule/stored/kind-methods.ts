/**
 * The methods of a kind for its stored schedules. They read their arguments at once, because the caller may change its objects
 * afterwards, and join the transaction around the caller. The rest of their code is loaded at its first use.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import { Lazy } from '../../../shared/lazy.ts'
import { definedKind, kinds, OUR_KEYS } from '../../job/kind.ts'
import type { KindSchedules, ScheduleReference } from '../../job/kind-schedules.ts'
import { refuseInvalid } from '../../job/payload/checked-payload.ts'
import { encodeJob } from '../../job/payload/encode-job.ts'
import type { Engine } from '../../operation/engine.ts'
import { hasMissingValue, isScopeMissing, missingInScope } from '../../operation/missing-value.ts'
import { admitLateCall, joinedOf, refuseNesting, workInOwnStore } from '../../transaction/current-work.ts'
import { KIND_SCHEDULE_OPTIONS, rulesOf } from '../options.ts'
import type { Call, ScheduleHost, ScheduleName } from './host.ts'
import { nameOf, namingOf } from './names.ts'

const calls = /* @__PURE__ */ new Lazy(() => import('./calls.ts'))
const ticking = /* @__PURE__ */ new Lazy(() => import('./start-ticks.ts'))

/** Adds the methods to a result of `defineKind`. */
export function withSchedules<Tx, Kind extends object>(
  engine: Engine<Tx>,
  given: Kind,
  declared: object,
): Kind & KindSchedules<never> {
  const kind = definedKind<Tx>(given)
  const { name, settings } = kind
  const host: ScheduleHost<Tx> = { engine, kind }
  const { scope, exactScope } = settings.naming?.options ?? {}
  const moveSchedules = async () => await (await ticking.get()).moveUnscoped(host)
  // The jobs of listeners and webhooks come from their events, so their workers need not look for schedules.
  if (!(OUR_KEYS in declared) && settings.isRefund !== true)
    kinds.set(given, {
      ...definedKind(given),
      startDueTicks: async (waitedMs) => (await ticking.get()).startDueTicks(host, waitedMs),
      ...((scope ?? exactScope) !== undefined && { moveSchedules }),
    })

  const methods: KindSchedules<unknown> = {
    schedule: (key, options) =>
      joining(engine, `${name}.schedule`, async (call) => {
        if (settings.isRefund === true) throw inOwnWords(new TypeError(`the refund kind ${name} takes no schedule`))
        const { payload, ...read } = KIND_SCHEDULE_OPTIONS.read(`${name}.schedule`, options)
        const rules = rulesOf(`${name}.schedule`, read)
        if (typeof payload === 'function')
          throw inOwnWords(new TypeError(`${name}.schedule stores its payload, so that cannot be a function`))
        let named: ScheduleName
        try {
          const job = namingOf(host, key).ofPayload(payload)
          named = nameOf(host, job.scope, job.key)
        } catch (error) {
          return await refuseInvalid(name, settings.schema, payload, error)
        }
        refuseMissingValue(host, named)
        const text = encodeJob(named.key, payload, engine.jobPayloadBytesMax)
        return await (await calls.get()).schedule(host, call, named, { ...rules, text })
      }),
    unschedule: (reference) =>
      joining(engine, `${name}.unschedule`, async (call) => {
        const named = referredTo(host, reference)
        return await (await calls.get()).unschedule(host, call, named)
      }),
    schedules: (filter = {}) =>
      joining(engine, undefined, async (call) => {
        const copy = { ...filter }
        return await (await calls.get()).list(host, call, copy)
      }),
    async reencryptSchedules() {
      refuseNesting(`${name}.reencryptSchedules`)
      return await (await calls.get()).reencrypt(host)
    },
  }
  return Object.assign(given, methods as KindSchedules<never>)
}

/** @param change - The name of a call that may write. */
function joining<Tx, T>(engine: Engine<Tx>, change: string | undefined, run: (call: Call) => Promise<T>): Promise<T> {
  const own = workInOwnStore(engine)
  if (own?.open !== true)
    return run({ work: undefined, turn: async () => change && (await admitLateCall(own, change)) })
  const isMade = (answer: T) => answer !== 'unchanged' && answer !== 'notFound'
  const call = (turn: Promise<unknown>) => run({ work: own, turn: () => turn })
  return joinedOf(own).run(call, change === undefined ? undefined : { name: change, isMade })
}

export function referredTo<Tx>(host: Pick<ScheduleHost<Tx>, 'kind'>, reference: ScheduleReference): ScheduleName {
  const { scope, key } = namingOf(host, '').ofReference(reference)
  return nameOf(host, scope, key)
}

/** All customers without an id would overwrite one schedule. */
function refuseMissingValue<Tx>({ engine, kind }: ScheduleHost<Tx>, { scope, key }: ScheduleName): void {
  const rule = kind.settings.weakKeys ?? engine.weakKeys
  if (isScopeMissing(scope.replace(`"${kind.name}"]`, ']'), rule)) throw missingInScope()
  if (rule !== 'allow' && hasMissingValue(key))
    throw new OnceError('IDEMPOTENCY_KEY_INVALID', 'The key of the schedule has a missing value, such as undefined')
}
