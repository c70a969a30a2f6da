/**
 * Recognises the id that ./envelope.ts gives to a message without one. It is a file of its own because the core needs it,
 * and making one loads the decoders.
 *
 * @module
 */

import type { MessageIdentity } from './identity.ts'

export const STAND_IN_SOURCE = 'effectively-once:no-id'

export function isStandIn({ source }: Pick<MessageIdentity, 'source'>): boolean {
  return source === STAND_IN_SOURCE
}
