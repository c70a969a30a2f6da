/** Mutants of the drill's verdicts on Redis and unknown protocols. */
import { inFile, type Mutant } from './mutant.ts'

export const drillServiceMutants: readonly Mutant[] = [
  ...inFile('tools/drill/resources/redis-locks.ts', {
    'drill-expires-the-marker-of-finished-work': [
      '> leftMs + ageMs',
      '> leftMs',
      'test/tools/drill/protocol-steps.test.ts',
      'is a lock only if finished work deletes it',
    ],
  }),
  ...inFile('tools/drill/run/find-windows.ts', {
    'drill-overlooks-unknown-bytes-between-kills': [
      '{ unreadBefore = 0, unreadAfter = unreadBefore } = boundary',
      '[unreadBefore, unreadAfter] = [0, 0]',
      'test/tools/drill/protocol-steps.test.ts',
      'between them are not equal',
    ],
  }),
]
