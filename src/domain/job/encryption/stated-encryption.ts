/**
 * Stated encryption: if only some kinds or routes are encrypted, every kind has to say whether it is.
 *
 * Encrypted work passes its data on to the jobs that it adds, and a kind without keys would store that as plain text. Which jobs it
 * adds is known only when it runs, and an error in `add` would stop an order that is paid. So the definitions are compared, whichever
 * comes first, also in a process that runs no worker.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { processWide } from '../../../shared/process-wide.ts'
import type { Engine } from '../../operation/engine.ts'

/** Whether each kind or route has keys. A kind with `encryption: null` has no entry. */
const all = /* @__PURE__ */ processWide('stated encryption', () => new WeakMap<object, Map<string, boolean>>())

/** @throws {TypeError} */
export function stateEncryptionOfKind(engine: Engine<unknown>, name: string, encryption: unknown): void {
  state(engine, `the kind "${name}"`, encryption)
}

/** No work passes its data to a route, so a route without keys need not say so. @throws {TypeError} */
export function stateEncryptionOfRoute(engine: Engine<unknown>, encryption: unknown): void {
  if (encryption !== undefined) state(engine, 'a route', encryption)
}

function state({ ring, registry }: Engine<unknown>, subject: string, encryption: unknown): void {
  if (ring !== undefined) return
  const stated = all.get(registry) ?? new Map<string, boolean>()
  all.set(registry, stated)
  // A reload replaces the earlier definition.
  if (encryption === null) return void stated.delete(subject)
  const hasKeys = encryption !== undefined
  const [other] = [...stated].find(([one, has]) => has !== hasKeys && one !== subject) ?? []
  if (other === undefined) return void stated.set(subject, hasKeys)
  const [encrypted, plain] = hasKeys ? [subject, other] : [other, subject]
  const cause = `There is encryption for ${encrypted} and none for ${plain}, whose jobs could leak that data`
  const next = 'Move encryption to createOnce, or give each kind keys or encryption: null'
  throw inOwnWords(new TypeError(`${cause}. ${next}`))
}
