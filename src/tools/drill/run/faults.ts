/**
 * Faults: the action of each fault on a process that has reached its boundary.
 *
 * @module
 */

import { pause } from '../../../shared/waiting.ts'
import type { Drill } from '../file/checked.ts'
import type { Decision, Side } from '../process/link.ts'
import { deliverDuplicate } from './duplicate.ts'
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
  return run.awaits(run.stall.hold(Promise.resolve(ACTS[fault](actor, context, side))))
}

type Act = (actor: Actor, context: FaultContext, side: Side) => Decision | Promise<Decision>

const ACTS: Readonly<Record<Injection['fault'], Act>> = {
  async kill(actor, { run }, side): Promise<Decision> {
    run.note(actor.number, side === 'before' ? 'is killed before this leaves it' : 'is killed right after this')
    await actor.process.kill()
    return 'reset'
  },

  reset(actor, { run }) {
    run.note(actor.number, 'loses the connection; the server has not heard of this')
    return 'reset'
  },

  lost(actor, { run }) {
    run.note(actor.number, 'loses the connection instead of this answer; the server has done it')
    return 'reset'
  },

  async timeout(actor, { run, drill: { timeoutMs } }): Promise<Decision> {
    run.note(actor.number, `hears nothing for ${timeoutMs / 1_000} s, then loses the connection; it has been done`)
    await pause(timeoutMs)
    return 'reset'
  },

  serialization(actor, { run }) {
    run.note(actor.number, 'is refused: could not serialize access (40001)')
    return { refuse: '40001' }
  },

  deadlock(actor, { run }) {
    run.note(actor.number, 'is refused: deadlock detected (40P01)')
    return { refuse: '40P01' }
  },

  async during(actor, { run }): Promise<Decision> {
    run.note(actor.number, 'is slow here, and the same is delivered to another process')
    await deliverDuplicate(run, actor, await run.start())
    run.note(actor.number, 'goes on')
    return 'pass'
  },

  async pause(actor, { run, drill }): Promise<Decision> {
    run.note(actor.number, `stands still for longer than ${drill.leaseMs} ms (SIGSTOP)`)
    actor.process.signal('SIGSTOP')
    const [second] = await Promise.all([run.start(), pause(PAUSE_LEASES * drill.leaseMs)])
    await deliverDuplicate(run, actor, second)
    run.note(actor.number, 'goes on (SIGCONT)')
    actor.process.signal('SIGCONT')
    return 'pass'
  },

  async restart(actor, { run, restarts }): Promise<Decision> {
    run.note(0, 'PostgreSQL is restarted')
    await restarts.restart?.()
    return actor.process.alive ? 'reset' : 'pass'
  },

  async 'broker-restart'(_actor, { run, restarts }, side): Promise<Decision> {
    run.note(0, 'RabbitMQ is restarted')
    await restarts['broker-restart']?.()
    // A publisher relies on its confirm, even if the broker goes down a moment later.
    return side === 'after' ? 'pass' : 'reset'
  },
}
