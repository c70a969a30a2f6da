/**
 * Faults: the action of each fault on a process that has reached its boundary.
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import type { Drill } from '../file/validate.ts'
import type { Decision, Side } from '../process/link.ts'
import { deliverDuplicate } from './duplicate.ts'
import { expireLocks } from './lock-expiry.ts'
import type { Actor, Run } from './run.ts'
import type { BoundaryFault, Injection } from './window.ts'

/** Restarts a server. Missing for servers that the drill did not start. */
export type Restarts = Readonly<Partial<Record<BoundaryFault, (() => Promise<void>) | undefined>>>

export interface FaultContext {
  readonly run: Run
  readonly drill: Drill
  readonly restarts: Restarts
}

/** A pause lasts this many leases, so that the lease has certainly expired. */
const PAUSE_LEASES = 1.15

/** Arms the fault; it happens when the actor comes to its boundary. */
export function arm({ fault, at }: Injection, actor: Actor, context: FaultContext): void {
  actor.tracer.arm(at, at.side, () => inject(fault, at.side, actor, context))
}

/** Injects the fault now, while the gateway holds a step of the actor. */
export function inject(fault: BoundaryFault, side: Side, actor: Actor, context: FaultContext): Promise<Decision> {
  const { run } = context
  // The tracer has just noted the step or the answer that it holds.
  const boundary = run.events.findLast(
    (event) => event.actor === actor.number && event.boundary !== undefined,
  )?.boundary
  const note: Strike['note'] = (text, at = actor.number) => run.note(at, text, { kind: 'fault', fault, side, boundary })
  return run.awaits(run.stall.hold(Promise.resolve(ACTS[fault](actor, { ...context, note }, side))))
}

interface Strike extends FaultContext {
  /** Notes the fault. @param actor - Default: the process that is struck. */
  readonly note: (text: string, actor?: number) => void
}

type Act = (actor: Actor, context: Strike, side: Side) => Decision | Promise<Decision>

const ACTS: Readonly<Record<Injection['fault'], Act>> = {
  async kill(actor, { note }, side): Promise<Decision> {
    note(side === 'before' ? 'is killed before it can send this' : 'is killed right after this')
    await actor.process.kill()
    return 'reset'
  },

  reset(_actor, { note }) {
    note('loses the connection before this reaches the server')
    return 'reset'
  },

  lost(_actor, { note }) {
    note('loses the connection before this answer reaches it; the server has done the step')
    return 'reset'
  },

  async timeout(_actor, { run, note, drill: { timeoutMs } }): Promise<Decision> {
    note(`hears nothing for ${timeoutMs / 1_000} s, then loses the connection; the server has done the step`)
    await pause(timeoutMs, run.givenUp)
    return 'reset'
  },

  serialization(_actor, { note }) {
    note('is refused: could not serialize access (40001)')
    return { refuse: '40001' }
  },

  deadlock(_actor, { note }) {
    note('is refused: deadlock detected (40P01)')
    return { refuse: '40P01' }
  },

  async during(actor, { run, note }): Promise<Decision> {
    note('is slow here, and another process gets the same delivery')
    await deliverDuplicate(run, actor, await run.start())
    run.note(actor.number, 'goes on')
    return 'pass'
  },

  async pause(actor, { run, note, drill }): Promise<Decision> {
    note(`stands still for longer than ${drill.leaseMs} ms (SIGSTOP)`)
    actor.process.signal('SIGSTOP')
    try {
      const [second] = await Promise.all([run.start(), pause(PAUSE_LEASES * drill.leaseMs, run.givenUp)])
      await expireLocks(run)
      await deliverDuplicate(run, actor, second)
      run.note(actor.number, 'goes on (SIGCONT)')
    } finally {
      // A stopped process answers no ping, so the run would not count as stalled for minutes.
      actor.process.signal('SIGCONT')
    }
    return 'pass'
  },

  async restart(actor, { note, restarts }): Promise<Decision> {
    note('PostgreSQL is restarted', 0)
    await restarts.restart?.()
    return actor.process.alive ? 'reset' : 'pass'
  },

  async 'broker-restart'(_actor, { note, restarts }, side): Promise<Decision> {
    note('RabbitMQ is restarted', 0)
    await restarts['broker-restart']?.()
    // A publisher relies on its confirm, even if the broker goes down a moment later.
    return side === 'after' ? 'pass' : 'reset'
  },
}
