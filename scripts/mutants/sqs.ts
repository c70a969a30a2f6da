/** Mutants of the adapter for SQS and SNS. */
import { inFile, type Mutant } from './mutant.ts'

const ANSWERS = 'test/adapters/brokers/sqs/answers.test.ts'

export const sqsMutants: readonly Mutant[] = [
  ...inFile('src/adapters/brokers/sqs/classify-error.ts', {
    'sqs-confirms-failed-entries': [
      'result.Successful?.some(({ Id }) => Id === String(at))',
      'result.Successful?.some(({ Id }) => Id !== undefined)',
      ANSWERS,
      'gives each entry of a batch its own result',
    ],
  }),
  ...inFile('src/adapters/brokers/sqs/publisher.ts', {
    'sqs-repeats-at-most-once': [
      "=== 'passing' && !entry.atMostOnce",
      "=== 'passing'",
      ANSWERS,
      'R52: repeats an entry after an error of the service, unless it is sent at most once',
    ],
  }),
  ...inFile('src/adapters/brokers/sqs/receiver.ts', {
    'sqs-keeps-the-rest-of-a-lost-group': [
      'return [...failed.keys(), ...followers]',
      'return [...failed.keys()]',
      ANSWERS,
      'I8: gives a whole FIFO group up if SQS refuses to renew one of its messages',
    ],
  }),
]
