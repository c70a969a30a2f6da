/**
 * Other id: whether a proof names another charge than the stored result of its call (I11).
 *
 * A store compares only hashes of the ids. A result of 0.3.0 has no hash, and the hashes of two encryption keys cannot be compared.
 * So the ids themselves are compared here, where the keys are known.
 *
 * @module
 */

import { providerIdIn } from '../../../contracts/store/call-hashes.ts'
import { type FoundEffect, isEncryptedResult, type JobStore } from '../../../contracts/store/job.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { decryptText, opens } from '../../../encryption/text.ts'
import { stepPlace } from '../../job/encrypted.ts'

/** Also true if this process cannot decrypt the stored result, because then a person has to look. */
export async function mayHaveOtherId<Tx>(
  jobs: JobStore<Tx>,
  { id, name, isRepeated }: FoundEffect,
  provenResult: string | null,
  ring: KeyRing | undefined,
): Promise<boolean> {
  const provenId = isRepeated === true ? idIn(provenResult) : undefined
  if (provenId === undefined) return false
  const step = (await jobs.steps(id)).find((one) => one.name === name)
  if (step?.state !== 'done' || step.result === null) return false
  const place = stepPlace('result', id, name)
  const isPlain = !isEncryptedResult(step.resultVersion)
  if (!isPlain && (ring === undefined || !opens(step.result, place, ring))) return true
  const storedId = idIn(isPlain ? step.result : decryptText(step.result, place, ring))
  return storedId !== undefined && storedId !== provenId
}

function idIn(result: string | null): string | undefined {
  return result === null ? undefined : providerIdIn(result)
}
