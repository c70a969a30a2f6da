import { inFile, type Mutant } from './mutant.ts'

const TEST = 'test/adapters/brokers/service-bus/service-bus.heavy.test.ts'

export const serviceBusMutants: readonly Mutant[] = [
  ...inFile('src/adapters/brokers/service-bus/open-and-settle.ts', {
    'service-bus-outcomes-in-one-turn': [
      'if (outcome !== last) turn',
      'if (last === undefined) turn',
      TEST,
      'a message that is released right after its neighbour is acknowledged comes again',
    ],
  }),
  ...inFile('src/adapters/brokers/service-bus/session-receiver.ts', {
    'service-bus-deadly-message-unnoticed': [
      'await isSuspect(message)',
      'false',
      TEST,
      'the first messages of a suspected session count as redelivered',
    ],
    'service-bus-released-message-overtaken': [
      "if (outcome === 'release') this.leave()",
      '',
      TEST,
      'later messages of a session do not overtake a released one',
    ],
  }),
]
