/**
 * A stand-in for a namespace of Service Bus and Event Hubs, on a free port of 127.0.0.1, for Azure's real clients. It follows
 * Azure's documentation and the clients' source, and was never compared with the service.
 */
import { once } from 'node:events'
import type { AddressInfo, Socket } from 'node:net'
import rhea, { type Connection, type EventContext, type Message, type Receiver, type Sender } from 'rhea'
import { Quota } from '../quota.ts'
import { Entities, pathOf } from './entities.ts'
import { answer, errorOf, type Service, serveReader } from './links.ts'
import { type Answer, answerOf, THROTTLED } from './requests.ts'

/** The limit of the Standard tier. */
export const MESSAGE_BYTES_MAX = 262_144
const BATCH_FORMAT = 0x80013700

export interface StandIn {
  readonly port: number
  readonly entities: Entities
  /**
   * Gets `send`, `settle`, `accept-session`, `put-token` or the name of another operation, and the path of its link. It returns a
   * failure instead of the answer.
   */
  fault: ((operation: string, path: string) => Answer | undefined) | undefined
  /**
   * The Standard tier grants 1,000 a second. A message costs one when it is sent, for each subscription of its topic, and when it is
   * received (the article service-bus-throttling). Here settlements and other requests cost one too, since they are throttled as well.
   */
  readonly credits: Quota
  /** All bytes for a client arrive this much later. Set it before a client connects. */
  delayMs: number
  /** Resets every connection. */
  cut(): void
  close(): Promise<void>
}

export const connectionStringOf = (port: number): string =>
  `Endpoint=sb://127.0.0.1:${port};SharedAccessKeyName=test;SharedAccessKey=test;UseDevelopmentEmulator=true`

export async function startStandIn(): Promise<StandIn> {
  const container = rhea.create_container({ autoaccept: false, treat_modified_as_released: false })
  container['sasl_server_mechanisms'].enable_anonymous()
  const server = container.listen({ host: '127.0.0.1', port: 0 })
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    if (standIn.delayMs > 0) delayWrites(socket, standIn.delayMs)
    sockets.add(socket.setNoDelay().on('close', () => sockets.delete(socket)))
  })
  await once(server, 'listening')
  const entities = new Entities()
  const standIn: StandIn = {
    port: (server.address() as AddressInfo).port,
    entities,
    fault: undefined,
    credits: new Quota(),
    delayMs: 0,
    cut() {
      for (const socket of sockets) socket.resetAndDestroy()
    },
    async close() {
      for (const socket of sockets) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    },
  }

  container.on('sender_open', (context: EventContext) => {
    const sender = context.sender as Sender
    sender.set_target({ address: sender.target?.address })
    if (isRequestPath(pathOf(sender.source.address))) return sender.set_source({ address: sender.source.address })
    const service: Service = {
      credits: standIn.credits,
      refusal: (operation) => refusalOf(standIn, operation, pathOf(sender.source.address), 1),
    }
    const detach = serveReader(entities, sender, service)
    sender.on('sender_close', detach)
    sender.session.on('session_close', detach)
  })
  container.on('receiver_open', (context: EventContext) => {
    const receiver = context.receiver as Receiver
    receiver.set_source({ address: receiver.source?.address })
    receiver.set_target({ address: receiver.target.address })
    Reflect.get(receiver, 'local').attach.max_message_size = MESSAGE_BYTES_MAX
  })
  container.on('message', (context: EventContext) => onMessage(standIn, context))
  container.on('connection_open', ({ connection }: EventContext) => {
    // rhea reports nothing if this side destroys the socket.
    connection['socket'].on('close', () => {
      for (const queue of entities.queues()) queue.disconnect(connection)
    })
  })
  // A client may end a link or a connection with an error.
  for (const event of ['error', 'protocol_error', 'disconnected']) container.on(event, () => {})
  return standIn
}

function delayWrites(socket: Socket, delayMs: number): void {
  const [write, end] = [socket.write.bind(socket), socket.end.bind(socket)]
  socket.end = () => {
    setTimeout(() => end(), delayMs)
    return socket
  }
  socket.write = (bytes: Uint8Array | string) => {
    const copy = Buffer.from(bytes)
    setTimeout(() => socket.writable && write(copy), delayMs)
    return true
  }
}

function refusalOf({ fault, credits }: StandIn, operation: string, path: string, cost: number): Answer | undefined {
  return fault?.(operation, path) ?? (operation === 'put-token' || credits.take(cost) ? undefined : THROTTLED)
}

const isRequestPath = (path: string) => path === '$cbs' || path.endsWith('$management')

function onMessage(standIn: StandIn, context: EventContext): void {
  const { receiver, delivery, message, connection } = context
  if (receiver === undefined || delivery === undefined || message === undefined) return
  const path = pathOf(receiver.target.address)
  if (isRequestPath(path)) {
    answer(delivery, undefined)
    const operation = String(message.application_properties?.['operation']).replace('com.microsoft:', '')
    const failure = refusalOf(standIn, operation, path, 1)
    return reply(connection, message, failure ?? answerOf(standIn.entities, path, message, connection))
  }
  const isBatch = delivery.format === BATCH_FORMAT
  const bytes = isBatch ? (message as unknown as Buffer) : rhea.message.encode(message)
  const messages = isBatch ? messagesOf(bytes) : [message]
  const filters = [...standIn.entities.all.keys()].filter((name) => name.startsWith(`${path}/subscriptions/`))
  const failure = refusalOf(standIn, 'send', path, messages.length * (1 + filters.length))
  if (failure !== undefined) answer(delivery, errorOf(failure))
  else if (bytes.length > MESSAGE_BYTES_MAX) {
    receiver.close({ condition: 'amqp:link:message-size-exceeded', description: 'The message is too large.' })
  } else answer(delivery, standIn.entities.put(path, messages))
}

function messagesOf(batch: Buffer): Message[] {
  const sections: Buffer[] = [rhea.message.decode(batch)['body'].content].flat()
  return sections.map((section) => rhea.message.decode(section) as unknown as Message)
}

function reply(connection: Connection, request: Message, { status, condition, description = '', body }: Answer): void {
  const isForIt = (sender: Sender) =>
    sender.is_open() && [sender.name, sender.target?.address].includes(request.reply_to ?? '')
  connection.find_sender(isForIt)?.send({
    correlation_id: request.message_id ?? '',
    application_properties: { statusCode: status, statusDescription: description, errorCondition: condition },
    body,
  })
}
