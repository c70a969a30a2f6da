/**
 * Deaths: the cure for a process that ends by itself. The causes are those of ../process/exit-cause.ts.
 *
 * @module
 */

import type { Diagnosis } from './failure.ts'

/** The first row that matches applies. The kind groups deaths that have one cure. */
const CURES: readonly (readonly [kind: string, cause: RegExp, cure: string])[] = [
  [
    'pool',
    /^unhandled 'error' event of (Bound)?Pool\b/,
    "add `pool.on('error', ...)`, because a pool reports the loss of an idle connection as an event",
  ],
  [
    'client',
    /^unhandled 'error' event of Client\b/,
    "listen for `error` on each client; with pg, add `pool.on('connect', (client) => client.on('error', ...))`, because the pool does not listen while a client is checked out",
  ],
  ['event', /^unhandled 'error' event/, 'listen for `error` on that object, and connect again or exit on purpose'],
  [
    'rejection',
    /^unhandled rejection/,
    'await or catch every promise, also in timers and in the callback of a consumer',
  ],
  ['exception', /^uncaught error/, 'catch the error in the callback that throws it, and fail only that delivery'],
  ['exit', /^process\.exit\(/, 'if that is intended, make sure that a supervisor starts it again'],
]

export function diagnoseDeath(cause: string): Diagnosis {
  const [kind, , cure] = CURES.find(([, pattern]) => pattern.test(cause)) ?? [
    'other',
    undefined,
    'replay the window to see its last output, and make sure that a supervisor starts it again',
  ]
  return {
    cause: 'process-ends-by-itself',
    about: [kind],
    sentence: `The process ended with all its other work (${cause}): ${cure}.`,
  }
}
