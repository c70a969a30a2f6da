/**
 * Known key rings: the keys of all routes and kinds of this process, for results that come from outside of an operation:
 * from a webhook or a person. An operation's stored data shows which keys it uses.
 *
 * @module
 */

import type { KeyRing } from '../../../encryption/key-ring.ts'
import { processWide } from '../../../shared/process-wide.ts'
import type { Engine } from '../../operation/engine.ts'

const known = /* @__PURE__ */ processWide('rings', () => new WeakMap<object, KeyRing[]>())

export function rememberKeyRing<Tx>(engine: Engine<Tx>, ring: KeyRing): void {
  const rings = known.get(engine) ?? []
  // A route may be made anew for each request.
  if (!rings.some((other) => isSameKeyRing(ring, other))) known.set(engine, [...rings, ring])
}

export function isSameKeyRing(ring: KeyRing, other: KeyRing): boolean {
  if (ring.current !== other.current || ring.keys.size !== other.keys.size) return false
  return [...ring.keys].every(([id, key]) => Buffer.compare(key, other.keys.get(id) ?? Buffer.alloc(0)) === 0)
}

export function knownKeyRings<Tx>(engine: Engine<Tx>): readonly KeyRing[] {
  return known.get(engine) ?? []
}
