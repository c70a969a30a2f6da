/**
 * Tracer: records and names the steps of one process, and triggers the fault that is armed at one of them.
 *
 * @module
 */

import type { Decide, Decision, Side } from '../process/link.ts'
import type { Step } from '../wire/codec.ts'
import { type Boundary, type BoundaryName, stepName } from './boundary.ts'
import { isAtWork, noticingWork } from './polls.ts'
import type { At } from './window.ts'

type Place = BoundaryName & Pick<At, 'busy'>

/** The action at an armed boundary. */
export type Act = () => Decision | Promise<Decision>

export type Observer = (step: Step, boundary: Boundary, side: Side) => Promise<Decision>

export interface Tracer {
  readonly decide: Decide
  readonly boundaries: readonly Boundary[]
  /** Whether every armed boundary was met. */
  readonly met: boolean
  /** The boundary of the first fault. */
  readonly struckAt: Boundary | undefined
  /** How many of its faults have struck. */
  readonly struck: number
  arm(at: Place, side: Side, act: Act): void
  /** Lets `observer` decide on every step at which no fault is armed. */
  observe(observer: Observer): void
}

export interface TracerOptions {
  /** How many deliveries have their final answer by now. */
  readonly answered: () => number
  readonly onStep: (boundary: Boundary, side: Side, step: Step) => void
}

export function createTracer({ answered, onStep }: TracerOptions): Tracer {
  const boundaries: Boundary[] = []
  const ofStep = new Map<Step, Boundary>()
  const connections: symbol[] = []
  const armed = new Set<{ readonly at: Place; readonly side: Side; readonly act: Act }>()
  let observer: Observer | undefined
  let struckAt: Boundary | undefined
  let struck = 0
  const noticeWork = noticingWork()

  const begin = (step: Step): Boundary => {
    const alike = boundaries.filter(({ kind, label }) => kind === step.kind && label === step.label)
    const position = boundaries.filter(({ kind }) => kind === step.kind).length + 1
    const { connection, facts } = step
    if (connection !== undefined && !connections.includes(connection)) connections.push(connection)
    const boundary: Boundary = {
      kind: step.kind,
      label: step.label,
      nth: alike.length + 1,
      position,
      connection: connection === undefined ? undefined : connections.indexOf(connection) + 1,
      facts,
      toldBefore: answered(),
      unreadBefore: step.unread,
    }
    boundaries.push(boundary)
    ofStep.set(step, boundary)
    return boundary
  }
  const stepAt = ({ kind, label, nth }: BoundaryName): Step | undefined =>
    [...ofStep.keys()].filter((step) => step.kind === kind && step.label === label)[nth - 1]
  const isAt = (at: Place, step: Step, boundary: Boundary): boolean =>
    at.busy === undefined
      ? stepAt(at) === step
      : stepName(at) === stepName(step) && isAtWork(at.busy, boundary, boundaries)
  return {
    boundaries,
    get met() {
      return armed.size === 0
    },
    get struckAt() {
      return struckAt
    },
    get struck() {
      return struck
    },
    arm(at, side, act) {
      armed.add({ at, side, act })
    },
    observe(next) {
      observer = next
    },
    decide(step, side) {
      const boundary = side === 'before' ? begin(step) : ofStep.get(step)
      // The step was sent before tracing began.
      if (boundary === undefined) return 'pass'
      if (side === 'after') {
        boundary.answer = step.answer
        boundary.toldAfter = answered()
        boundary.unreadAfter = step.unread
      }
      noticeWork(step, boundary, side)
      onStep(boundary, side, step)
      for (const arm of armed) {
        if (arm.side !== side || !isAt(arm.at, step, boundary)) continue
        armed.delete(arm)
        struckAt ??= boundary
        struck += 1
        return arm.act()
      }
      return observer?.(step, boundary, side) ?? 'pass'
    },
  }
}
