import { expect, inject } from 'vitest'
import { installed } from './installed.ts'

/** {@link installed} for test files; throws in those that `npm test` runs, where nothing but `npm ci` can be assumed. */
export function installedForHeavy(program: string, isThere: boolean): boolean {
  // `npm run mutants` runs heavy and release files too, with the sizes of `npm test`.
  if (inject('heavy') !== true && !/\.(heavy|release)\.test\.ts$/.test(expect.getState().testPath ?? '')) {
    throw new Error(`npm ci does not install ${program}: name a test file that needs it *.heavy.test.ts`)
  }
  return installed(program, isThere)
}
