import { webhook } from 'effectively-once/fetch'
import { stripe } from 'effectively-once/webhooks'
import { once } from '@/lib/shop'

// #region webhook
const from = stripe({ secrets: process.env.STRIPE_WEBHOOK_SECRET })

export const POST = webhook(
  once,
  { from },
  {
    'payment_intent.succeeded': async ({ payload }, { tx }) => {
      const { order } = payload.data.object.metadata as { order: string }
      await tx.query('update orders set is_paid = true where id = $1', [order])
    },
  },
)
// #endregion
