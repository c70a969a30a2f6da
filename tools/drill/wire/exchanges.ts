/**
 * Exchanges: the steps of a protocol that the drill cannot read, or of an encrypted connection. No byte is held back.
 *
 * A step starts when the client speaks after the server, and is answered when the server speaks again. So the size of
 * the packets does not change the steps. Pings do, which is why a run may lack an exchange (../run/boundary.ts).
 *
 * @module
 */

import type { Codec, Step } from './codec.ts'

export const EXCHANGE = 'exchange'

/** @param onUnread - Called for each packet, because any of them may change the outside world. */
export function exchangesCodec(onUnread: () => void): Codec {
  let open: Step | undefined
  return {
    *fromClient(bytes) {
      const asks: Step | undefined = open === undefined ? { kind: 'socket', label: EXCHANGE } : undefined
      open ??= asks
      yield { bytes, asks }
      onUnread()
    },
    *fromServer(bytes) {
      const answers = open
      open = undefined
      if (answers !== undefined) {
        answers.answer = { text: 'answered', failed: false, durable: true, inTransaction: false }
      }
      onUnread()
      yield { bytes, answers }
    },
  }
}
