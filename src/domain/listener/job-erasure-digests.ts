/**
 * The names of a listener's message (../inbox/message/erasure-digests.ts), as its job stores them. They take the place of the digests of
 * the payload's members, which live exactly as long as the job.
 *
 * @module
 */

import { decryptText, encryptText, isEncrypted } from '../../encryption/text.ts'
import { namesOf } from '../inbox/message/erasure-digests.ts'
import type { ReceivedMessage } from '../inbox/message/message.ts'
import type { Engine } from '../operation/engine.ts'

type Keys = Pick<Engine<unknown>, 'ring' | 'secrets'>

const FORMAT = 2
const placeOf = (jobId: string): string => `names ${jobId}`

export function storedNames(jobId: string, message: ReceivedMessage, keys: Keys): Uint8Array {
  const names = namesOf(jobId, message, keys.secrets)
  const text = keys.ring === undefined ? names : encryptText(names, placeOf(jobId), keys.ring)
  return Buffer.concat([Buffer.of(FORMAT), Buffer.from(text)])
}

/** undefined if an earlier release has started the job. @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function readNames(jobId: string, stored: Uint8Array | undefined, { ring }: Keys): string | undefined {
  if (stored?.[0] !== FORMAT) return undefined
  const text = Buffer.from(stored.subarray(1)).toString()
  return isEncrypted(text) ? (decryptText(text, placeOf(jobId), ring) ?? '') : text
}
