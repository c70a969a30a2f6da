/**
 * Handlers: those of a kind by version, from its options `handler` and `earlier`. ../owner/run-handler.ts chooses among those of a list.
 *
 * @module
 */

import type { LiveKindOptions } from '../define-options.ts'
import type { LeaseSettings } from '../options.ts'
import { type LiveOp, OpOf } from '../step/op.ts'

/** A `KindHandler` with every member of `op`. */
type Handler<Tx, Payload> = (op: LiveOp<Tx>, payload: Payload) => unknown
type Given<Tx, Payload> = Pick<LiveKindOptions<Tx, Payload, unknown>, 'handler' | 'earlier'>

/** @throws {TypeError} */
export function handlersOf<Tx, Payload>(
  { handler, earlier }: Given<Tx, Payload>,
  { version, schema }: LeaseSettings,
): ReadonlyMap<number, Handler<Tx, Payload>> {
  const handlers = new Map<number, Handler<Tx, Payload>>([[version, handler]])
  for (const [name, given] of Object.entries(earlier ?? {})) {
    const number = Number(name)
    const list = [given].flat()
    const isCode = list.length > 0 && list.every((one) => typeof one === 'function')
    if (!Number.isSafeInteger(number) || number < 1 || number >= version || !isCode) {
      const cure = version === 1 ? '; raise version first' : ` from 1 to ${version - 1}`
      throw new TypeError(`once.define: earlier takes handlers by versions${cure}`)
    }
    // A handler that does not fit may have changed the payload. A schema's output is made anew for each.
    const chosen: Handler<Tx, Payload> = (op, payload) =>
      list[OpOf.handlerIndexOf(op)]?.(op, schema === undefined ? structuredClone(payload) : payload)
    handlers.set(number, typeof given === 'function' ? given : chosen)
  }
  return handlers
}

export function handlerCountsOf<Tx, Payload>({ earlier }: Given<Tx, Payload>): LeaseSettings['handlerCounts'] {
  return earlier && new Map(Object.entries(earlier).map(([version, given]) => [Number(version), [given].flat().length]))
}
