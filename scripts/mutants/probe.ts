/** Mutants of the probe: where it may send requests, and which answers it calls different. */
import { inFile, type Mutant } from './mutant.ts'

export const probeMutants: readonly Mutant[] = [
  ...inFile('tools/probe/safety.ts', {
    'probe-reaches-any-service': [
      "refuseHost(template.origin, 'The service', permissions)",
      '',
      'test/tools/probe/refusals.test.ts',
      'a service on another host is refused',
    ],
  }),
  ...inFile('tools/probe/answers.ts', {
    'probe-compares-times': [
      '!TIME.test(String(value))',
      'value !== undefined',
      'test/tools/probe/answers.test.ts',
      'only members that tell operations apart are an outcome',
    ],
  }),
]
