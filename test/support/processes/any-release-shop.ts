/**
 * A shop that runs on every release, with a worker, a relay and a consumer. Each effect is a note in the database.
 *
 * Environment: AMQP_URL, QUEUE, and NAME (its tag on notes and outcomes).
 */
import { setTimeout as sleep } from 'node:timers/promises'
import amqp from 'amqplib'
import { quorumQueue, rabbitmq, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import type { LiveMessageContext, LiveOnce, LiveOp } from '../../../src/index.ts'

const { AMQP_URL = '', QUEUE = '', NAME } = process.env

/** Short, so that the other process soon takes over from a killed one. */
const LEASE = { leaseMs: 3_000 }

export interface Shop {
  migrate(): Promise<unknown>
  start(): Promise<void>
  order(n: number): Promise<unknown>
  hang(n: number): Promise<void>
}

export interface Note {
  readonly what: string
  readonly process: string | undefined
}

export function shopOn<Tx>(once: LiveOnce<Tx>, insert: (tx: Tx, note: Note) => Promise<unknown>): Shop {
  const note = async (tx: Tx, what: string) => void (await insert(tx, { what, process: NAME }))
  const step = (op: LiveOp<Tx>, name: string, n: number) => op.transaction(name, ({ tx }) => note(tx, `${name}-${n}`))
  const shipping = once.define('ship', { ...LEASE, handler: (op, n: number) => step(op, 'ship', n) })

  const pay = (n: number, afterCharge: () => unknown = () => {}) =>
    once.run(
      { scope: 'payments', key: `payment-${n}`, payload: n },
      async (op) => {
        await step(op, 'charge', n)
        await afterCharge()
        await step(op, 'receipt', n)
        return NAME
      },
      LEASE,
    )

  const place = (n: number) =>
    once.transaction({ scope: 'orders', key: `order-${n}`, payload: n }, async ({ tx, outbox }) => {
      await note(tx, `order-${n}`)
      await outbox.add({ topic: QUEUE, orderingKey: 'shop', payload: n })
      return NAME
    })

  return {
    migrate: () => once.migrate(),
    async start() {
      await once.check()
      const connect = () => amqp.connect(AMQP_URL)
      const topology = [quorumQueue(QUEUE)]
      await once.worker({ kinds: [shipping], pollMs: 100 }).start()
      await once.relay({ broker: rabbitmq(connect, { exchange: '', topology }), ...LEASE }).start()
      const source = rabbitmqQueue(connect, QUEUE, { topology })
      const handle: HandlerOf<LiveMessageContext<Tx>> = ({ tx, message }) => note(tx, `invoice-${Number(message.body)}`)
      await once.consumer({ name: 'billing', source, handle, ...LEASE }).start()
    },
    /** Returns the outcomes of the order and of its payment. */
    async order(n: number) {
      const outcomes = [await retried(() => place(n)), await retried(() => pay(n))]
      await retried(() => shipping.start({ scope: 'shipping', key: `parcel-${n}`, payload: n }))
      return outcomes.map((outcome) => (outcome.state === 'succeeded' ? outcome.value : outcome.state))
    },
    /** Answers after the charge, and never writes the receipt. */
    hang: (n: number) => new Promise<void>((resolve) => void pay(n, () => new Promise(() => resolve()))),
  }
}

async function retried<T>(call: () => Promise<T>): Promise<T> {
  for (; ; await sleep(50)) {
    try {
      return await call()
    } catch (error) {
      if (Reflect.get(Object(error), 'retryable') !== true) throw error
    }
  }
}
