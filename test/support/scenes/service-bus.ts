/** One queue of Service Bus with a broker and a source for it, for one test. */
import type { CreateQueueOptions, ServiceBusClient } from '@azure/service-bus'
import type { TestContext } from 'vitest'
import { serviceBus, serviceBusQueue } from '../../../src/adapters/brokers/service-bus/index.ts'
import type { Source } from '../../../src/index.ts'
import { Scene } from '../../../tools/conformance/broker/scene.ts'
import { withDefaults } from '../../../tools/conformance/broker/traits.ts'
import { type Namespace, openNamespace } from '../azure/namespace.ts'
import { MESSAGE_BYTES_MAX } from '../azure/stand-in.ts'

export interface BusScene {
  readonly namespace: Namespace
  readonly client: ServiceBusClient
  readonly queue: string
  readonly source: Source
  readonly scene: Scene
  /** Waits until the queue has these numbers of messages, locked ones included. */
  readonly holds: (ready: number, deadLetters?: number) => Promise<void>
}

export async function busScene(context: TestContext, options: CreateQueueOptions = {}): Promise<BusScene> {
  const namespace = await openNamespace()
  const client = namespace.client()
  const queue = await namespace.queue(options)
  const sessions = options.requiresSession === true
  const source = serviceBusQueue(client, { queue, sessions, admin: namespace.admin })
  const setup = {
    broker: serviceBus(client, { entity: queue, sessions }),
    payloadBytesMax: MESSAGE_BYTES_MAX,
    queue: async () => source,
    disconnect: async () => namespace.standIn.cut(),
    block: async () => {},
    close: () => namespace.close(),
  }
  const scene = new Scene(setup, withDefaults({ timeoutMs: 50_000 }))
  context.onTestFinished(() => scene.close())
  const holds = (ready: number, deadLetters = 0) =>
    scene.eventually(`${ready} messages and ${deadLetters} dead letters`, async () => {
      const depth = await source.depth?.(scene.signal())
      return depth?.ready === ready && depth.deadLetters === deadLetters
    })
  return { namespace, client, queue, source, scene, holds }
}
