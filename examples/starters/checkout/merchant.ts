/** Sends the merchant a signed webhook, until it is acknowledged. */
import type { LiveOnce } from 'effectively-once'
import { signedPost, standardWebhooks } from 'effectively-once/webhooks'
import type { Tx } from './orders.ts'

export interface Merchant {
  readonly url: string
  /** `whsec_` and Base64. */
  readonly secret: string
  /** Allows a private address. Set it only for a stand-in of your own. */
  readonly isLocal?: boolean
}

export function defineNotice(once: LiveOnce<Tx>, merchant: Merchant, leaseMs: number | undefined) {
  // #region notice
  const signer = standardWebhooks({ secrets: merchant.secret })
  const notice = once.define('merchant.notify', {
    key: (event: { type: string; order: string }) => `${event.type}:${event.order}`,
    leaseMs,
    handler: (op, event) =>
      op.effect('post', signedPost(signer, merchant.url, event, { publicOnly: !merchant.isLocal })),
  })
  // #endregion
  return notice
}
