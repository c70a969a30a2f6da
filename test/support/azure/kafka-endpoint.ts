/**
 * A proxy that makes a real Kafka as poor as the Kafka endpoint of Event Hubs: it offers only the versions below, and closes a
 * connection at any other request.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

const API_VERSIONS = 18

/** The key and highest version of each request, from clients' logs in issues 69 and 209 of Azure/azure-event-hubs-for-kafka. */
const OFFERED: Readonly<Record<number, number>> = {
  0: 5, // Produce
  1: 6, // Fetch
  2: 2, // ListOffsets
  3: 5, // Metadata
  8: 3, // OffsetCommit
  9: 3, // OffsetFetch
  10: 1, // FindCoordinator
  11: 2, // JoinGroup
  12: 1, // Heartbeat
  13: 1, // LeaveGroup
  14: 1, // SyncGroup
  15: 1, // DescribeGroups
  17: 1, // SaslHandshake
  [API_VERSIONS]: 2,
  36: 1, // SaslAuthenticate
}

export interface KafkaEndpoint {
  readonly address: string
  /** Keys of requests. */
  readonly passed: ReadonlySet<number>
  readonly refused: ReadonlySet<number>
  readonly close: () => void
}

export async function kafkaEndpoint(kafkaPort: number): Promise<KafkaEndpoint> {
  const [passed, refused] = [new Set<number>(), new Set<number>()]
  const sockets: Socket[] = []
  const server = createServer((client) => {
    const broker = connect(kafkaPort, '127.0.0.1')
    const keys = new Map<number, number>()
    for (const socket of [client, broker]) {
      sockets.push(socket.on('error', () => {}).on('close', () => [client.destroy(), broker.end()]))
    }
    onFrames(client, (request) => {
      const key = request.readInt16BE(4)
      keys.set(request.readInt32BE(8), key)
      if (key in OFFERED) broker.write(request)
      else client.destroy()
      ;(key in OFFERED ? passed : refused).add(key)
    })
    onFrames(broker, (answer) => {
      if (keys.get(answer.readInt32BE(4)) === API_VERSIONS) lowerVersions(answer)
      // Kafka names its own address in answers, and the client would go there.
      const own = addressOf(kafkaPort)
      for (let at = answer.indexOf(own); at !== -1; at = answer.indexOf(own, at + 1)) addressOf(port).copy(answer, at)
      client.write(answer)
    })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const close = () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
  return { address: `127.0.0.1:${port}`, passed, refused, close }
}

/** Each frame starts with its length. */
function onFrames(socket: Socket, onFrame: (frame: Buffer) => void): void {
  let rest = Buffer.alloc(0)
  socket.on('data', (bytes: Buffer) => {
    rest = Buffer.concat([rest, bytes])
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE()) {
      const frame = rest.subarray(0, 4 + rest.readInt32BE())
      rest = rest.subarray(frame.length)
      onFrame(frame)
    }
  })
}

/** After length, correlation id, error and count, each entry has a key, a lowest and a highest version. */
function lowerVersions(answer: Buffer): void {
  for (let entry = 0; entry < answer.readInt32BE(10); entry += 1) {
    const at = 14 + 6 * entry
    const highest = OFFERED[answer.readInt16BE(at)]
    if (highest !== undefined) answer.writeInt16BE(highest, at + 4)
  }
}

function addressOf(port: number): Buffer {
  const bytes = Buffer.from('127.0.0.1....')
  bytes.writeInt32BE(port, bytes.length - 4)
  return bytes
}
