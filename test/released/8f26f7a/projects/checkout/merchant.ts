/** Sends the merchant a signed webhook, until it is acknowledged. */
import type { LiveOnce } from 'effectively-once'
import { standardWebhooks } from 'effectively-once/webhooks'
import type { Tx } from './orders.ts'

export interface Merchant {
  readonly url: string
  /** `whsec_` and Base64. */
  readonly secret: string
}

export function defineNotice(once: LiveOnce<Tx>, merchant: Merchant, leaseMs: number | undefined) {
  // #region notice
  const signer = standardWebhooks({ secrets: merchant.secret })
  const notice = once.define('merchant.notify', {
    leaseMs,
    handler: (op, event: { type: string; order: string }) =>
      op.effect('post', {
        request: event,
        delivery: 'at-least-once',
        async call(body, { signal }) {
          // Every attempt has the same id, so the merchant can drop duplicates.
          const response = await fetch(merchant.url, { ...signer.sign(body, { id: op.id }), signal })
          return response.ok ? await response.body?.cancel() : response
        },
      }),
  })
  const notify = (tx: Tx, type: string, order: string) =>
    notice.startIn(tx, { scope: 'notices', key: `${type}:${order}`, payload: { type, order } })
  // #endregion
  return { notice, notify }
}
