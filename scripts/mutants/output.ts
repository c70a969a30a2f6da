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
  ...inFile('src/domain/job/follow/feed.ts', {
    'late-follower-sees-old-values': [
      'entry.id < (this.#feed.resets.get(entry.step) ?? 0)',
      'false',
      OUTPUT,
      'a late follower never sees them',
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
  ...inFile('src/adapters/frameworks/hono/stream-errors.ts', {
    'hono-hides-its-error': [
      'void (await callback)',
      'void callback',
      ROUTE,
      'a throw between two steps cuts the stream',
    ],
  }),
]
