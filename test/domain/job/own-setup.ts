/** For tests that mostly wait and so run at the same time: each has a database and a provider of its own. */
import { test as plain, type TestAPI } from 'vitest'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

export const test: TestAPI<{ setup: JobSetup }> = plain.extend<{ setup: JobSetup }>({
  // Vitest reads the first parameter from the source, and accepts only a pattern there.
  setup: async ({ task: _task }, use) => {
    const setup = await openJobs()
    await use(setup)
    await setup.close()
  },
})
