/**
 * Mismatch: looks again at a message whose id is stored with another fingerprint. It may be a repeat that was stored under
 * other rules. Otherwise its quarantine entry names the members that differ. (R33)
 *
 * @module
 */

import type { InboxStore } from '../../../contracts/store/inbox/inbox-store.ts'
import { type Difference, notKnown } from '../../../fingerprint/difference.ts'
import type { FingerprintSecrets } from '../../../fingerprint/stored.ts'
import { sameBytes } from '../../../shared/bytes-equal.ts'
import type { Envelope } from '../message/envelope.ts'

type Store = Pick<InboxStore<unknown>, 'lookup' | 'firstContent'>

const NO_DIGESTS = notKnown('the first message is stored without their digests, which need `secrets` of createOnce')

/** @throws The error of the store. */
export async function judgeMismatch(
  store: Store,
  { mark, content, claim }: Envelope,
  secrets: FingerprintSecrets | undefined,
): Promise<'duplicate' | Difference> {
  const { formers = [], members } = content ?? {}
  if (formers.length === 0 && members === undefined) return NO_DIGESTS
  const first = await store.firstContent?.(mark.id, mark.partition)
  if (first === undefined) {
    const verdicts = await Promise.all(formers.map((fingerprint) => store.lookup([{ ...mark, fingerprint }])))
    return verdicts.flat().includes('duplicate') ? 'duplicate' : NO_DIGESTS
  }
  // The waiting row of a claimed message is that message itself.
  if (first.waits && claim !== undefined) return NO_DIGESTS
  const stored = { value: first.fingerprint, keyId: null, memberDigests: first.memberDigests }
  const repeats = formers.some((former) => sameBytes(former, first.fingerprint)) || members?.repeats(stored, secrets)
  return repeats === true ? 'duplicate' : (members?.differenceFrom(stored, secrets) ?? NO_DIGESTS)
}
