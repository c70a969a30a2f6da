/**
 * Children: `op.startChildren`, made of ordinary steps.
 *
 * The memo `NAME` identifies the list, and the transactions `NAME:1`, `NAME:2` and so on start the jobs. The memo has the verdict
 * `children` before any job exists, so every rejection lists it, also that of an operator. Only the compensation takes that back.
 *
 * @module
 */

import { hash } from '../../../shared/crypto.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import { writeVerdicts } from '../../effect/step-writes.ts'
import { refuseNesting } from '../../transaction/current-work.ts'
import { definedKind, type LiveKind } from '../kind.ts'
import type { JobName } from '../naming/naming.ts'
import { checkName } from '../naming/step-name.ts'
import type { LeaseSettings } from '../options.ts'
import type { StepAdmission } from './admission.ts'
import { childKeys, seedOf } from './child-keys.ts'
import type { ChildKind, ChildOptions } from './child-options.ts'
import type { Compensation } from './compensation.ts'
import type { StepHistory } from './history.ts'
import { type ParentRun, PORTION, StartedChildren } from './started-children.ts'

/** The parts of ./op-run.ts that children need. */
interface Run<Tx> extends ParentRun<Tx> {
  readonly settings: LeaseSettings
  readonly history: StepHistory
  readonly admission: StepAdmission
  readonly compensation: Compensation<Tx>
  readonly isHalted: boolean
}

/** The memo of a list. For a kind without `key` it has `seed`, or a random `prefix` if 0.5.0 has stored it. */
interface List {
  readonly digest: string
  readonly seed?: string
  readonly prefix?: string
  /** The kind had an option for its scope. Otherwise the children have the scope of their parent. */
  readonly hasOwnScope?: true | undefined
}

/** Begins the `digest` of a list that has a `seed`. */
const SEEDED = 'seeded:'
const CHILDREN_MAX = 100_000

export async function startChildren<Tx, Payload, Result>(
  run: Run<Tx>,
  name: string,
  given: ChildKind<Payload, Result>,
  payloads: readonly Payload[],
  options: ChildOptions<Tx, Payload, Result> = {},
): Promise<JobName[]> {
  refuseNesting('A step')
  const { op, port, history, admission } = run
  const settings = checked(run, name, given, payloads, options)
  const naming = settings.naming?.options
  const hasKeys = naming?.key !== undefined
  const hasOwnScope = (naming?.scope ?? naming?.exactScope) !== undefined || undefined
  const kind = given as LiveKind<Tx, Payload, Result>
  const keyed = hasKeys ? payloads.map((payload) => kind.job(payload)) : undefined
  const digest = digestOf(keyed?.map(({ scope, key }) => [scope, key]) ?? payloads)
  const storedName = history.storedName(name)
  const list = await op.memo<List>(name, async () =>
    keyed === undefined
      ? { digest: SEEDED + digest, seed: await seedOf(run.engine, port.operationId, op.key, storedName), hasOwnScope }
      : { digest },
  )
  if (list.digest.replace(SEEDED, '') !== digest) throw admission.suspend(otherList(name))
  const childOf = (key: string, at: number) => {
    const payload = payloads[at] as Payload
    return { scope: list.hasOwnScope ? kind.job(payload).scope : op.scope, key, payload }
  }
  const jobs = keyed ?? keysOf(list, payloads).map(childOf)
  const children = new StartedChildren(run, { name, kind, settings, options })
  run.children.push(children)
  // Not `op.onRejected`, which would count as the compensation of the step before.
  run.compensation.add(name, () => children.compensate(storedName))
  if (options.mayStay !== true && !run.isHalted) {
    await writeVerdicts(port, new Map([[storedName, 'children']])).catch((error: unknown) => {
      throw admission.suspend(error)
    })
  }
  await children.start(jobs)
  return jobs.map(({ scope, key }) => ({ scope, key }))
}

/** Returns the settings of the children's kind. @throws {TypeError} */
function checked<Tx>(
  { settings, history, engine }: Run<Tx>,
  name: string,
  kind: object,
  payloads: readonly unknown[],
  options: { readonly undo?: unknown; readonly mayStay?: unknown },
): LeaseSettings {
  const refuse = (what: string) => inOwnWords(new TypeError(`op.startChildren ${what}`))
  if (settings.kind === undefined || settings.finishes === true || history.isOfCompensation)
    throw refuse('needs the handler of a job. Elsewhere, call startMany inside op.transaction')
  checkName(`${name}:cancel:${CHILDREN_MAX / PORTION}`, 'the name of op.startChildren, with 11 more characters,')
  const defined = definedKind(kind, 'op.startChildren takes a kind')
  if (defined.store !== engine.flow.origin?.store) throw refuse('takes a kind of the same store')
  if (!Array.isArray(payloads) || payloads.length > CHILDREN_MAX)
    throw refuse(`takes a list of at most ${CHILDREN_MAX} payloads`)
  refuseUnknownOptions('op.startChildren', options, ['undo', 'mayStay'])
  if (options.undo !== undefined && (typeof options.undo !== 'function' || options.mayStay === true))
    throw refuse('takes either undo, a function, or mayStay')
  return defined.settings
}

function keysOf({ seed, prefix }: List, payloads: readonly unknown[]): string[] {
  return seed === undefined ? payloads.map((_, at) => `${prefix}:${at}`) : childKeys(seed, payloads)
}

function digestOf(list: readonly unknown[]): string {
  const text = JSON.stringify(list, (_name, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
  return hash('sha256', text, 'hex')
}

function otherList(name: string): OnceError {
  return new OnceError('STEP_CHANGED', `step "${name}" has started other children than the code has now`, {
    hint: 'Read the list in op.memo or op.transaction, so that each attempt gets the same one.',
  })
}
