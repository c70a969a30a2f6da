/**
 * Guarantees: the documents explain every id that stands in the name of a test, and every explained id has a test.
 *
 * An id (I.., R.., B.., SC.., T..) is explained by a heading that begins with it, or by a row of a table with a cell that
 * holds nothing but ids. Every run lists the tests of each id in .tmp/evidence.md, which git ignores.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { type Claim, idsOf, readClaims } from './claims.ts'

const EXPLAINING = ['docs/reference/guarantees.md', 'SECURITY.md', 'scripts/docs/requirements.md']
const EVIDENCE = '.tmp/evidence.md'
const HEADING = /^#+ (I\d+) /gm
const CELL = /\| *((?:(?:I|R|B|SC|T)\d+(?:, )?)+) *(?=\|)/g
const LABEL = /^(?:(?:I|R|B|SC|T)\d+(?:-[A-Z]+\d+)?[, ]*)+(?:: *)?/
const INTRODUCTION = `# Evidence

Written by \`npm run check -- guarantees\`. The tests of each [guarantee](../docs/reference/guarantees.md), then the files with
tests for each [requirement, scenario and failure](../scripts/docs/requirements.md) and
[threat](../SECURITY.md#threats). \`npx vitest run -t 'I1\\b'\` runs the tests of I1. \`…\` stands for values that a test fills in.
`

const order = ['I', 'R', 'B', 'SC', 'T']
const letters = (id: string): string => id.replace(/\d+/, '')
const byId = (a: string, b: string): number =>
  order.indexOf(letters(a)) - order.indexOf(letters(b)) ||
  Number(a.slice(letters(a).length)) - Number(b.slice(letters(b).length))

const claims = readClaims()
const explained = new Set(
  EXPLAINING.flatMap((doc) => {
    const text = readFileSync(doc, 'utf8')
    return [...text.matchAll(HEADING), ...text.matchAll(CELL)].flatMap(([, ids = '']) => [...idsOf(ids)])
  }),
)
const proven = new Set(claims.flatMap(({ ids }) => [...ids]))

/** The claim without its ids and without groups that are only a filled-in value. */
function sentence({ path }: Claim): string {
  return path
    .map((part) =>
      part
        .replaceAll(/%[a-z]|\$\w+/g, '…')
        .replace(LABEL, '')
        .replace(/^…: /, ''),
    )
    .filter((part) => part !== '…')
    .join(' › ')
    .replaceAll(/[\\`*_<>[\]|]/g, '\\$&')
}

function evidence(): string {
  const ids = [...proven].sort(byId)
  const sections = ids
    .filter((id) => letters(id) === 'I')
    .map((id) => {
      const lines = claims
        .filter((claim) => claim.ids.has(id))
        .map((claim) => `- ${sentence(claim)} (\`${claim.file}\`)`)
      return `## ${id}\n\n${[...new Set(lines)].join('\n')}\n`
    })
  const rows = ids
    .filter((id) => letters(id) !== 'I')
    .map((id) => {
      const files = new Set(claims.filter((claim) => claim.ids.has(id)).map(({ file }) => `\`${file}\``))
      return `| ${id} | ${[...files].join(', ')} |`
    })
  return [INTRODUCTION, ...sections, `## Other ids\n\n| Id | Files |\n| --- | --- |\n${rows.join('\n')}\n`].join('\n')
}

mkdirSync(dirname(EVIDENCE), { recursive: true })
writeFileSync(EVIDENCE, evidence())

const problems = [
  ...[...explained].filter((id) => !proven.has(id)).map((id) => `${id} is explained and stands in the name of no test`),
  ...[...proven]
    .filter((id) => !explained.has(id))
    .map((id) => `${id} stands in the name of a test and is explained nowhere`),
]
for (const problem of problems) console.error(problem)
if (problems.length > 0) process.exitCode = 1
else console.log(`${explained.size} ids are explained, ${claims.length} tests and cases were read: see ${EVIDENCE}`)
