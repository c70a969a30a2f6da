import { expect, test } from 'vitest'
import { withPresentPaths } from '../../../scripts/schema/moved-files.ts'

test('a comment of a released migration names the present path of a moved file', () => {
  expect(withPresentPaths('-- See src/contracts/store/refused.ts, and src/index.ts.')).toBe(
    '-- See src/contracts/store/effect/refused-work.ts, and src/index.ts.',
  )
})

test('a comment that names a missing file is refused', () => {
  expect(() => withPresentPaths('-- See src/gone.ts.')).toThrow('a migration names src/gone.ts')
})
