/** One rule places the examples of all releases. A change of it for a new release must not drop or move those of an older one. */
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { examplesAt, hasHistory, NEEDS_HISTORY } from '../support/frozen/examples.ts'

test.for([
  { commit: '5e9edd9', count: 8, digest: '77834a18e2e48913' },
  { commit: '45c9c98', count: 79, digest: '60d9b053eb1c1544' },
  { commit: '21815d9', count: 119, digest: 'd6d3958f49c3bf02' },
  { commit: '8f26f7a', count: 133, digest: '196cfdbfe441f608' },
  { commit: 'ef7a131', count: 164, digest: '6b773fe23ea940f4' },
  { commit: '3ea1344', count: 170, digest: '5ae26dfe1cc694fd' },
])('the examples of $commit keep their paths and bytes', ({ commit, count, digest }, context) => {
  context.skip(!hasHistory(), NEEDS_HISTORY)
  const files = [...examplesAt(commit)].sort(([a], [b]) => (a < b ? -1 : 1))
  const hash = createHash('sha256')
  for (const [path, bytes] of files) hash.update(path).update(bytes)
  expect([files.length, hash.digest('hex').slice(0, 16)]).toEqual([count, digest])
})
