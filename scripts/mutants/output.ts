/** Mutants of the output of jobs, and of streamed routes. */
import { inFile, type Mutant } from './mutant.ts'

const OUTPUT = 'test/domain/job/output/output.test.ts'
const ROUTE = 'test/http/stream/streamed-route.test.ts'
const BYTES = 'test/http/stream/step-bytes.test.ts'

export const outputMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/output/writer.ts', {
    'crashed-call-keeps-its-output': [
      "hasReturned && rows.some(({ name, state }) => name === step && state === 'done')",
      'true',
      OUTPUT,
      'its values go although the repeated call emits none',
    ],
    'changed-replay-is-skipped': [
      "values.reduce(digestAfter, '') === this.#handler[1]",
      'true',
      OUTPUT,
      'unless they have changed',
    ],
  }),
  ...inFile('src/domain/job/follow/reader.ts', {
    'late-follower-sees-old-values': ['resets.get(step) ?? 0', '0', OUTPUT, 'a late follower never sees them'],
    'merged-row-repeats-its-values': [
      'this.#lastId = Math.max(this.#lastId, this.#endId)',
      'this.#lastId = this.#endId - 1_000_000',
      OUTPUT,
      'a follower that rests while its rows are merged',
    ],
  }),
  ...inFile('src/http/stream/step-bytes.ts', {
    'body-with-a-hole-is-stored': ['this.hasGap = true', '', BYTES, 'that reconcile finds without writing'],
    'failed-call-stays-in-the-body': [
      'this.#body.remove(part)',
      '',
      BYTES,
      'the bytes that reconcile writes take the place',
    ],
  }),
  ...inFile('src/adapters/frameworks/hono/stream-writer.ts', {
    'hono-hides-its-error': [
      'this.#break(error)',
      'void this.#writer.close()',
      ROUTE,
      'a throw between two steps cuts the stream',
    ],
  }),
]
