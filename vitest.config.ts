import { defineConfig, type ViteUserConfig } from 'vitest/config'
import { writeSqlModules } from './scripts/build/sql-modules.ts'
import { PLAIN_WASM } from './test/support/plain-wasm.ts'

// A single test file, run without a build, must see the last edit of a `.sql` file.
writeSqlModules()

/** Tests that need an installed program or take long. */
const HEAVY = 'test/**/*.heavy.test.ts'

/** Each project starts it for itself: at the top it would start once more, for no test. */
const SERVER = 'test/support/global-setup.ts'

/** Tests that `npm test` runs with a sample, and the heavy run with more: test/support/sized.ts. */
const SIZED = [
  'test/tools/conformance/{inbox,job,operation,own-store,progress,retention}.test.ts',
  'test/http/fuzz.test.ts',
  'test/domain/inbox/random.test.ts',
  'test/domain/relay/relay-plan.test.ts',
  'test/adapters/stores/postgres/guarded/random.test.ts',
  'test/tools/testing/fake-provider.test.ts',
  'test/domain/schedule/schedule.test.ts',
  'test/crash/guard-{lost-answers,races}.test.ts',
]

/** Vitest cannot mix projects with different numbers of workers, so these run after the quick one. */
const AFTER_QUICK = { groupOrder: 1 }

const config: ViteUserConfig = defineConfig({
  test: {
    // Only what hangs meets these: a busy machine takes many times longer.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    // Most tests cause failures on purpose, and the package warns of each.
    onConsoleLog: (log) => !log.startsWith('effectively-once: '),
    pool: 'forks',
    maxWorkers: 2,
    execArgv: [...PLAIN_WASM],
    // Tests stay on this machine. With extra certificates Node.js reads all certificates in each process that it starts.
    env: { NODE_EXTRA_CA_CERTS: '' },
    projects: [
      {
        extends: true,
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: [HEAVY],
          globalSetup: [SERVER],
          // Files that run in one process share what they import, which is most of what a small file costs.
          isolate: false,
          // A quarter of the time is spent waiting for time-outs, so a third process keeps two cores busy.
          maxWorkers: 3,
          setupFiles: ['test/support/own-globals.ts'],
        },
      },
      {
        extends: true,
        test: {
          name: 'heavy',
          include: [HEAVY, ...SIZED],
          provide: { heavy: true },
          globalSetup: [SERVER, 'test/support/global-setup.heavy.ts'],
          sequence: AFTER_QUICK,
        },
      },
    ],
  },
})

export default config
