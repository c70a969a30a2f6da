/**
 * `npm run build && node scripts/docs/freeze-examples.ts`: keeps the documented programs and the surface of this commit.
 *
 * Run it at each release, on the released commit. The tests in test/released hold the next release to what it writes
 * into `test/released/COMMIT`. ./freeze-data.ts does the same for stored data. The files of examples/ need no copy, because
 * test/support/frozen/examples.ts reads them from the commit.
 *
 * - `types`: the blocks of pages that no file holds. `docstrings`: the examples of docstrings.
 * - `surface`: exported names, members, commands and flags (./surface.ts).
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { writeDocstringExamples } from './docstrings.ts'
import { writeExamples } from './examples.ts'
import { writeSurface } from './surface.ts'

const commit = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' }).trim()
const folder = join('test/released', commit)

const blocks = [...writeExamples(join(folder, 'types')), ...writeDocstringExamples(join(folder, 'docstrings'))]
mkdirSync(join(folder, 'surface'), { recursive: true })
await writeSurface('.', join(folder, 'surface'))
console.log(`${folder}: ${blocks.length} programs of pages and docstrings, and the surface`)
