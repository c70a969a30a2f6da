/**
 * Event: one thing that happened in a run. The reports tell and draw the run from its events.
 *
 * @module
 */

import type { Side } from '../process/link.ts'
import type { Boundary } from './boundary.ts'
import type { Fault } from './window.ts'

export interface RunEvent {
  /** Process, or 0 for the outside. */
  readonly actor: number
  readonly text: string
  readonly kind:
    | 'delivery' // A request or a job reaches the process. With actor 0, a message is published.
    | 'step' // The process sends a statement, a command or a request.
    | 'answer' // To a step or a delivery.
    | 'fault'
    | 'death' // The process ends by itself.
    | 'count'
    | 'note'
  /** The event that this one answers. */
  readonly answers?: RunEvent | undefined
  /** The boundary of a step, of its answer, or of a fault. */
  readonly boundary?: Boundary | undefined
  /** For an HTTP request of the process: `provider`, or the host and port of another service. */
  readonly service?: string | undefined
  /** For a delivery: which one of the drill, from 0; -1 for the other payload. */
  readonly delivery?: number | undefined
  readonly fault?: Fault | undefined
  /** For a fault at a boundary. */
  readonly side?: Side | undefined
  /** For the answer to a delivery: how its sender takes it. */
  readonly outcome?: 'done' | 'refused' | 'again' | undefined
}

/** A process that ended although the drill did not end it. */
export interface Death {
  /** Process, from 1; 0 if it ended while it was starting. */
  readonly actor: number
  /** One line: `uncaught error: ...`, `unhandled rejection: ...`, `process.exit(1)`, `signal SIGTERM`. */
  readonly cause: string
}
