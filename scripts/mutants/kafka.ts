/** Mutants of the Kafka adapter: offsets, aborted transactions and ids. */
import { inFile, type Mutant } from './mutant.ts'

const TESTS = 'test/adapters/brokers/kafka/shape.test.ts'

export const kafkaMutants: readonly Mutant[] = [
  ...inFile('src/adapters/brokers/kafka/partition-offsets.ts', {
    'kafka-commits-past-a-hole': [
      'const [position = Number(this.buffer.first?.offset ?? this.#next)] = this.#open',
      'const position = this.#next',
      TESTS,
      'R31: the position never passes an unacknowledged record, and crosses gaps',
    ],
    'kafka-commits-past-its-backlog': [
      'Number(this.buffer.first?.offset ?? this.#next)',
      'this.#next',
      TESTS,
      'R31: the position never passes a record that is fetched and not delivered',
    ],
    'kafka-outruns-its-suspects': [
      'this.#uncommitted.length < this.#prefetch',
      'this.#open.size < this.#prefetch',
      TESTS,
      'I15: after a crash, deliveries stay within prefetch of the committed offset',
    ],
  }),
  ...inFile('src/adapters/brokers/kafka/kafkajs-workarounds.ts', {
    'kafka-trusts-the-order-of-aborts': [
      'Number(b.firstOffset) - Number(a.firstOffset)',
      'Number(a.firstOffset) - Number(b.firstOffset)',
      TESTS,
      'aborted records are hidden, in whatever order their transactions end',
    ],
  }),
]
