/** The stand-in's answers on the links `$cbs` (tokens) and `$management`. */
import rhea, { type Message } from 'rhea'
import { type Entities, notFound, pathOf } from './entities.ts'
import type { Queue } from './queue.ts'

export interface Answer {
  readonly status: number
  readonly condition?: string | undefined
  readonly description?: string | undefined
  readonly body?: unknown
}

export const THROTTLED: Answer = {
  status: 503,
  condition: 'com.microsoft:server-busy',
  description: 'The entity is being throttled. Error code: 50009. Please wait 2 seconds and try again.',
}

const LOCK_LOST: Answer = {
  status: 410,
  condition: 'com.microsoft:message-lock-lost',
  description: 'The lock is invalid.',
}

export function answerOf(entities: Entities, path: string, request: Message, connection: unknown): Answer {
  const name = pathOf(String(request.application_properties?.['name']))
  if (path === '$cbs') {
    return entities.has(name.replace('/$management', '')) ? { status: 202 } : { status: 404, ...notFound(name) }
  }
  if (path === '$management') return { status: 200, body: entities.hubs.get(name)?.properties }
  const queue = entities.queue(path.replace('/$management', ''))
  return queue === undefined ? { status: 404, ...notFound(path) } : answerOfQueue(queue, request, connection)
}

function answerOfQueue(queue: Queue, { application_properties, body }: Message, connection: unknown): Answer {
  const token = Buffer.from(body['lock-tokens']?.[0] ?? []).toString('hex')
  switch (application_properties?.['operation']) {
    case 'com.microsoft:peek-message': {
      const messages = [...queue.messages]
        .filter(({ sequence }) => sequence >= body['from-sequence-number'])
        .slice(0, body['message-count'])
        .map((stored) => ({ message: rhea.message.encode(queue.annotated(stored)) }))
      return { status: messages.length === 0 ? 204 : 200, body: { messages } }
    }
    case 'com.microsoft:renew-lock':
      return queue.renew(token) ? { status: 200, body: { expirations: [queue.lockedUntil] } } : LOCK_LOST
    case 'com.microsoft:renew-session-lock':
      return queue.renewSession(body['session-id'], connection)
        ? { status: 200, body: { expiration: queue.lockedUntil } }
        : { ...LOCK_LOST, condition: 'com.microsoft:session-lock-lost' }
    case 'com.microsoft:update-disposition':
      return queue.settle(token, body['disposition-status'], body['deadletter-reason']) ? { status: 200 } : LOCK_LOST
    default:
      return { status: 501, description: 'The stand-in does not know this operation.' }
  }
}
