/**
 * Provider id conflict: whether a proof names another charge than the stored result of its call (I11).
 *
 * A store compares only hashes of the ids. A result of 0.3.0 has no hash, and the hashes of two encryption keys cannot be compared.
 * So the ids themselves are compared here, where the keys are known.
 *
 * @module
 */

import type { FoundEffect, JobStore } from '../../contracts/store/job/job-store.ts'
import { stepPlace } from '../../domain/job/encryption/encrypted.ts'
import { providerIdIn } from '../../domain/stored/call-hashes.ts'
import { isEncryptedResult } from '../../domain/stored/encrypted-result.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptText, opens } from '../../encryption/text.ts'

/** @returns undefined if the ids are equal, if a result has none, or if there was only one attempt. */
export async function compareIds<Tx>(
  jobs: JobStore<Tx>,
  { id, name, isRepeated }: FoundEffect,
  provenResult: string | null,
  ring: KeyRing | undefined,
): Promise<'other' | 'unreadable' | undefined> {
  const provenId = isRepeated === true ? idIn(provenResult) : undefined
  if (provenId === undefined) return undefined
  const step = (await jobs.steps(id)).find((one) => one.name === name)
  if (step?.state !== 'done' || step.result === null) return undefined
  const place = stepPlace('result', id, name)
  const isPlain = !isEncryptedResult(step.resultVersion)
  if (!isPlain && (ring === undefined || !opens(step.result, place, ring))) return 'unreadable'
  const storedId = idIn(isPlain ? step.result : decryptText(step.result, place, ring))
  return storedId === undefined || storedId === provenId ? undefined : 'other'
}

function idIn(result: string | null): string | undefined {
  return result === null ? undefined : providerIdIn(result)
}
