/** Mutants of listeners: no message is confirmed before it is stored, and no start ends a subscription by accident. */
import { inFile, type Mutant } from './mutant.ts'

const LISTEN = 'test/domain/listener/listen.test.ts'

export const listenerMutants: readonly Mutant[] = [
  ...inFile('src/domain/listener/fan-out.ts', {
    'listener-parked-message-overtaken': [
      'stoppedKeys.has(queued.message.orderingKey)',
      'false',
      LISTEN,
      'delivery later messages of its key do not overtake a message that no listener takes',
    ],
    'listener-gets-returned-message-again': [
      'this.#served.has(rows) ? [] : rows',
      'rows',
      LISTEN,
      'with a broker a message of brokerTopics waits for its queue',
    ],
    'listener-withheld-message-overtaken': [
      'this.#losses += 1\n      return settled(',
      'return settled(',
      'test/domain/listener/lost-messages.test.ts',
      'I8: no message overtakes one that was withheld after a lost message',
    ],
    'listener-confirmed-without-row': [
      'settled?.(withheld(reason))',
      'settled?.(CONFIRMED)',
      LISTEN,
      'delivery a message that cannot be stored for its listener stays in the outbox',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/inbox/store.ts', {
    'listener-uncompared-message-dropped': [
      'this.wait(gone)',
      'this.wait([])',
      LISTEN,
      'delivery a message with a repeated id is kept if the earlier one leaves while the two are compared',
    ],
  }),
  ...inFile('src/domain/listener/subscriptions.ts', {
    'listener-topics-replaced': [
      '[...(byName.get(name) ?? []), ...topics]',
      'topics',
      LISTEN,
      'deployments an old process that restarts keeps the messages of a new listener and a new topic',
    ],
  }),
  ...inFile('src/domain/operation/current-outbox.ts', {
    'listener-message-survives-rollback': [
      '(work.added ?? 0) + 1',
      '0',
      LISTEN,
      'currentOutbox a service that rolls back publishes nothing',
    ],
  }),
]
