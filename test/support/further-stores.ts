/**
 * Vitest's runner for the heavy and the release run. It divides the heavy files of `FURTHER_STORES` between the two: the release
 * run takes the top-level groups that are named after a further store, and the heavy run takes all other tests.
 */
import { inject, TestRunner } from 'vitest'
import { FURTHER_STORES } from './sized-files.ts'

const FURTHER = /^(on )?'?(PGlite|MongoDB)\b| on memory$/i

export default class FurtherStores extends TestRunner {
  override async importFile(...[path, source]: Parameters<TestRunner['importFile']>): Promise<void> {
    await super.importFile(path, source)
    if (!path.endsWith('.heavy.test.ts') || !FURTHER_STORES.some((file) => path.endsWith(file))) return
    // A filter by name would report the other tests as skipped, and a skipped test fails CI.
    const { tasks } = TestRunner.getCurrentSuite()
    const isRelease = inject('release') === true
    const kept = tasks.filter(({ type, name }) => (type === 'collector' && FURTHER.test(name)) === isRelease)
    tasks.splice(0, tasks.length, ...kept)
  }
}
