/** `areas|tests|mutants [AREA]...`: prints those of these areas in one line, for .ci/release. Without an area it prints all. */
import { readdirSync, readFileSync } from 'node:fs'
import { THREE_SIZES } from '../../test/support/sized-files.ts'
import { mutants } from '../mutants/all.ts'
import { AREAS, areaOf, areasOfTest } from './areas.ts'

const [wanted = '', ...named] = process.argv.slice(2)
const unknown = named.filter((area) => !AREAS.includes(area))
if (unknown.length > 0) {
  console.error(`no such area: ${unknown.join(', ')}; known: ${AREAS.join(', ')}`)
  process.exit(2)
}
const areas = named.length > 0 ? named : AREAS
const files = readdirSync('test', { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.release.test.ts'))
  .map((file) => `test/${file}`)
const lists: Readonly<Record<string, readonly string[]>> = {
  areas,
  tests: [...files, ...THREE_SIZES].filter((file) =>
    areasOfTest(file, readFileSync(file, 'utf8')).some((area) => areas.includes(area)),
  ),
  mutants: mutants.filter(({ file, test }) => areas.includes(areaOf(file, test.file))).map(({ id }) => id),
}
console.log(lists[wanted]?.join(' '))
