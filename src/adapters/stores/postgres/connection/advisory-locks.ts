/**
 * The transaction-level advisory locks of attempts and messages, as 64-bit numbers.
 *
 * A collision with another operation's lock is a false "busy", never a wrong result: the unique constraint decides.
 *
 * @module
 */

import type { Attempt } from '../../../../contracts/store/operation/operation-store.ts'
import { hash } from '../../../../shared/crypto.ts'

/** The two locks of one attempt, as decimal strings (int8 does not fit a JavaScript number). */
export interface Locks {
  /** Shared by attempts with the same key AND the same payload. */
  readonly payloadLock: string
  /** Shared by all attempts with the same key. */
  readonly keyLock: string
}

/** Two halves of a 64-bit number, and the number they make: arithmetic on BigInt costs more than the rest of the gate. */
const halves = new Uint32Array(2)
const whole = new BigInt64Array(halves.buffer)
const LOW = new Uint8Array(new Uint32Array([1]).buffer)[0] === 1 ? 0 : 1

/**
 * Locks of the operations in one schema. The server's locks are those of a whole database, and one key in two schemas is
 * two operations: they must not meet. (T1)
 */
export class SchemaLocks {
  readonly #high: number
  readonly #low: number

  /** @param schema - Quoted or not. */
  constructor(schema: string) {
    const digest = hash('sha256', schema.replaceAll('"', ''), 'buffer')
    this.#high = digest.readUInt32BE(0)
    this.#low = digest.readUInt32BE(4)
  }

  /** The lock of all attempts with this key. */
  keyOf(id: string): string {
    const { classId, objectId } = this.keyParts(id)
    return decimal(classId, objectId)
  }

  of(attempt: Pick<Attempt, 'id' | 'fingerprint'>): Locks {
    const { classId, objectId } = this.keyParts(attempt.id)
    const { buffer, byteOffset } = attempt.fingerprint.value
    const payload = new DataView(buffer, byteOffset, 8)
    return {
      payloadLock: decimal(classId ^ payload.getUint32(0), objectId ^ payload.getUint32(4)),
      keyLock: decimal(classId, objectId),
    }
  }

  /** The lock of one message: two numbers, which the server keeps apart from the one number of an operation's. */
  ofMark(id: string): readonly [number, number] {
    const { classId, objectId } = this.keyParts(id)
    return [classId | 0, objectId | 0]
  }

  /** The key's lock as the server lists it in pg_locks: upper and lower half, unsigned. */
  keyParts(id: string): { readonly classId: number; readonly objectId: number } {
    return {
      classId: (Number.parseInt(id.slice(0, 8), 16) ^ this.#high) >>> 0,
      objectId: (Number.parseInt(id.slice(9, 13) + id.slice(14, 18), 16) ^ this.#low) >>> 0,
    }
  }
}

function decimal(high: number, low: number): string {
  halves[LOW] = low
  halves[1 - LOW] = high
  return String(whole[0])
}
