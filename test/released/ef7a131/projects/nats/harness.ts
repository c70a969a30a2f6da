/** Gives each conformance case subjects and streams of its own, and a proxy that can cut its connections. */
import { randomUUID } from 'node:crypto'
import { AckPolicy, DiscardPolicy, jetstreamManager, RetentionPolicy } from '@nats-io/jetstream'
import { connect, nanos } from '@nats-io/transport-node'
import { type BrokerHarness, tcpProxy } from 'effectively-once/testing'
import { natsBroker } from './broker.ts'
import { natsSource } from './source.ts'

export const url = process.env.NATS_URL ?? 'nats://127.0.0.1:4222'
export const lockMs = 6_000

export const harness: BrokerHarness = {
  lacks: (need) => (need === 'block' ? 'NATS blocks no publisher' : undefined),
  async open() {
    const { hostname: host, port } = new URL(url)
    const proxy = await tcpProxy({ target: { host, port: Number(port) } })
    const admin = await connect({ servers: url })
    const { streams, consumers } = await jetstreamManager(admin, { timeout: 60_000 })
    const prefix = randomUUID()
    const names: string[] = []
    return {
      broker: natsBroker(proxy.through(url), prefix),
      payloadBytesMax: admin.info?.max_payload ?? 0,
      async queue(topics, { lengthMax = -1 } = {}) {
        const name = randomUUID()
        names.push(name)
        await streams.add({
          name,
          subjects: topics.map((topic) => `${prefix}.${topic}`),
          retention: RetentionPolicy.Workqueue,
          max_msgs: lengthMax,
          discard: DiscardPolicy.New,
        })
        await consumers.add(name, { durable_name: name, ack_policy: AckPolicy.Explicit, ack_wait: nanos(lockMs) })
        return natsSource(proxy.through(url), name, name)
      },
      disconnect: async () => proxy.cut(),
      block: async () => {},
      async close() {
        for (const name of names) await streams.delete(name)
        await Promise.all([admin.close(), proxy.close()])
      },
    }
  },
}
