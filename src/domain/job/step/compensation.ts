/**
 * Compensation: the works that a handler has registered with `op.onRejected` in one attempt. ../owner/reject-and-compensate.ts runs them.
 *
 * A work uses the handler's own `op`. Only its async context separates its steps from those of a branch of the handler that
 * still runs, which must not go forward any more.
 *
 * @module
 */

import { AsyncResource } from 'node:async_hooks'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { EffectPort } from '../../effect/step-writes.ts'
import { currentWork, isInside, runStep } from '../../transaction/current-work.ts'
import { asHandler } from '../../transaction/handler-context.ts'
import { checkName } from '../naming/step-name.ts'
import type { EndedStep } from './finished-steps.ts'
import { STEPS_MAX } from './history.ts'
import type { LiveOp } from './op.ts'
import { RoundNames } from './round-names.ts'

export class Compensation<Tx> {
  /** The steps of each work that has finished in this attempt. */
  readonly finished: Map<string, readonly EndedStep[]> = new Map()
  readonly #port: EffectPort
  readonly #names: RoundNames = new RoundNames()
  #works: Map<string, (op: LiveOp<Tx>) => Promise<unknown>> | undefined
  /** The works that belong to the rejection, after it is decided. */
  #decided: readonly string[] | undefined
  #running: { readonly context: object; readonly op: LiveOp<Tx> } | undefined

  constructor(port: EffectPort) {
    this.#port = port
  }

  /** In the order of their registration. */
  get names(): readonly string[] {
    return [...(this.#works?.keys() ?? [])]
  }

  /** The op that takes the caller's steps, if the caller is a part of the running work. */
  get opOfCaller(): LiveOp<Tx> | undefined {
    return this.#running !== undefined && isInside(this.#running.context) ? this.#running.op : undefined
  }

  /** @returns the name to store. @throws {TypeError} */
  add(given: string, work: () => unknown): string {
    if (typeof work !== 'function') throw inOwnWords(new TypeError('op.onRejected takes a name and a function'))
    checkName(given, 'the name of op.onRejected')
    if (this.opOfCaller !== undefined) throw inOwnWords(new TypeError('op.onRejected was called inside such a work'))
    this.#works ??= new Map()
    const name = this.#names.take(given)
    if (this.#works.has(name)) {
      throw inOwnWords(
        new TypeError(`two works of op.onRejected have the name "${given}"; each name is used once between two waits`),
      )
    }
    if (this.#works.size >= STEPS_MAX) throw inOwnWords(new TypeError(`op.onRejected takes at most ${STEPS_MAX} works`))
    if (this.#decided?.includes(name) === false) reportTooLate(this.#port, name)
    const start = (op: LiveOp<Tx>) =>
      runStep(this, () => {
        this.#running = { context: currentWork() as object, op }
        return asHandler(this.#port.held, work)
      })
    // The work keeps the application's async context, such as its tenant or its trace.
    this.#works.set(name, AsyncResource.bind(start))
    return name
  }

  /** A wait has ended. */
  nextRound(): void {
    this.#names.nextRound()
  }

  /** The operation ends as rejected, and no other works than these will run. */
  decide(names: readonly string[]): void {
    this.#decided = names
  }

  /** Runs one work. `op` takes its steps. */
  async run(name: string, op: LiveOp<Tx>): Promise<void> {
    await this.#works?.get(name)?.(op)
  }
}

function reportTooLate({ reporter, operationId }: EffectPort, name: string): void {
  const cause = `Operation ${operationId} was already rejected when its handler registered "${name}", so that work does not run`
  const next =
    'Undo the step by hand. Call op.onRejected directly after the step, and wait for parallel steps with Promise.allSettled'
  reporter.failed('call-unaccounted', `${cause}. ${next}`, operationId, { operationId })
}
