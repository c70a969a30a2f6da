/** The steps of `npm run check:release`, in the order in which they run. */
import { PARTS } from '../versions/parts.ts'

export interface Step {
  readonly name: string
  readonly command: readonly string[]
  readonly env?: NodeJS.ProcessEnv
  /** It writes Vitest's report to `EO_TEST_REPORT`. Any other step says in its last line what it has shown. */
  readonly hasReport?: true
}

/** These run before any step, because their results lie outside the source. */
export const PREPARATION: readonly Step[] = [
  { name: 'build', command: npm('build') },
  { name: 'servers', command: npm('test:servers', '--all') },
]

/** @param isAll - Also every part of the other versions, every window of the checkout, every seeded case, and longer soaks. */
export function stepsOf(isAll: boolean): readonly Step[] {
  const env = isAll ? { CHECKOUT_WINDOWS: 'all', SEEDED_CASES: 'all' } : {}
  const parts = Object.keys(PARTS).filter((part) => isAll || PARTS[part]?.isUsual === true)
  // The stand-ins throttle, so their soaks need several times longer for each kill.
  const standInKills = isAll ? 100 : 30
  return [
    { name: 'tests', command: npm('test:release'), env, hasReport: true },
    ...parts.map((part): Step => ({ name: `versions-${part}`, command: npm('test:versions', part), hasReport: true })),
    { name: 'soak', command: npm('soak', '--kills 300') },
    { name: 'failovers', command: npm('soak', `--failovers ${isAll ? 100 : 30}`) },
    { name: 'windows', command: npm('windows') },
    { name: 'soak-mongodb', command: npm('soak', '--store mongodb --kills 100') },
    { name: 'failovers-mongodb', command: npm('soak', `--store mongodb --failovers ${isAll ? 30 : 10}`) },
    { name: 'soak-kafka', command: npm('soak', '--broker kafka --kills 100') },
    { name: 'soak-sqs', command: npm('soak', `--broker sqs --kills ${standInKills}`) },
    { name: 'soak-service-bus', command: npm('soak', `--broker service-bus --kills ${standInKills}`) },
    // The times of the zoo depend on the machine.
    { name: 'zoo', command: npm('drill:zoo', '--untimed') },
    { name: 'mutants', command: npm('mutants') },
  ]
}

function npm(script: string, flags?: string): readonly string[] {
  return ['npm', 'run', '--silent', script, ...(flags === undefined ? [] : ['--', ...flags.split(' ')])]
}
