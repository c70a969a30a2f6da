/**
 * `op.emit`: checks a value, and finds the step that it belongs to.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import type { EffectPort } from '../../effect/step-writes.ts'
import type { StepTry } from '../../lease/step-output.ts'
import { encodeOutcome, type Subject } from '../../operation/outcome.ts'
import { refuseNesting, tryAround } from '../../transaction/current-work.ts'
import type { LeaseSettings } from '../options.ts'
import { writerOf } from './writer.ts'

/** The parts of ../step/op-run.ts that it needs. */
interface Run {
  readonly port: EffectPort
  readonly settings: LeaseSettings
  readonly engine: { readonly outcomeBytesMax: number }
  readonly admission: { readonly hasEnded: boolean }
  readonly compensation: { readonly opOfCaller: object | undefined }
}

const VALUE: Subject = { name: 'The value of op.emit', limit: 'outcomeBytesMax', hint: 'Emit it in parts.' }

/** Only a job has followers. */
export function canEmit({ kind, finishes }: LeaseSettings): boolean {
  return kind !== undefined && finishes !== true
}

/** A late value is dropped without an error, because it often comes from a listener, where an error would end the process. */
export function emit({ port, settings, engine, admission, compensation }: Run, value: unknown): void {
  // A rollback could not take it back.
  refuseNesting('op.emit')
  if (!canEmit(settings))
    throw inOwnWords(new TypeError('op.emit needs a job of once.define. In a route, write to the response instead'))
  const text = encodeOutcome(value, engine.outcomeBytesMax, VALUE) ?? 'null'
  const tried = tryAround(port.held) as StepTry | undefined
  if (port.held.isOver) return
  if (tried !== undefined) {
    if (!tried.isOver) writerOf(port).emitInStep(tried, text)
  } else if (!admission.hasEnded || compensation.opOfCaller !== undefined) writerOf(port).emitInHandler(text)
}
