
import type { Outbox } from 'effectively-once'
declare const outbox: Outbox, order: { id: string }
await outbox.add({ topic: 'order.created.v1', orderingKey: order.id, payload: { orderId: order.id } })

export {}
