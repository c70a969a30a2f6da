/** Findings: their groups, their order, their text on a terminal, and their sections in the guide. */
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { expect, test } from 'vitest'
import { anchorsOf } from '../../../scripts/docs/markdown.ts'
import { adviceOf } from '../../../tools/drill/advice/advise.ts'
import { CAUSES } from '../../../tools/drill/advice/failure.ts'
import { adviceFor, exits, findings } from '../../../tools/drill/report/findings.ts'
import { exitLines, findingLines, replayLines, steps, tokenLines } from '../../../tools/drill/report/story.ts'
import type { WindowResult } from '../../../tools/drill/result.ts'
import type { RunResult } from '../../../tools/drill/run/execute.ts'
import type { Fault } from '../../../tools/drill/run/window.ts'
import { createDatabase } from '../../support/database.ts'
import { traceOf, windowNotRun, windowOf } from './traces.ts'

const GUIDE = 'docs/operate/drill-findings.md'
const ORDER = "insert into orders (ref) values ('a') -> INSERT 0 1"
const LOOK = "select id from orders where ref = 'a' -> SELECT 0"
const drill = { path: '/shop/orders.drill.ts' }

const doubled = (fault: Fault, usual: readonly string[]): WindowResult =>
  windowOf({ fault, verdict: 'DUPLICATE', lines: [...usual, ...usual.map((line) => `2: ${line}`)] })
const passed = (fault: Fault, more: Partial<RunResult> = {}, lines: readonly string[] = []): WindowResult =>
  windowOf({ fault, verdict: 'one effect', lines, more })
const names = ({ window, also }: { window: WindowResult; also: readonly WindowResult[] }) =>
  [window, ...also].map(({ name }) => name)

test('failures with one cause are one finding, told by its most everyday window', () => {
  const usual = [LOOK, ORDER]
  const killed = doubled('kill', usual)
  const equal = { ...killed, name: 'equal kill', equalTo: 'kill', run: undefined }
  const windows = [equal, killed, doubled('at-once', usual), doubled('again', usual), windowNotRun('pause')]
  expect(findings({ windows, trace: traceOf(usual) }).map(names)).toEqual([
    ['delivered again', 'delivered three times at once', 'kill', 'equal kill'],
  ])
})

test('failures with one verdict and two causes are two findings', () => {
  const usual = [LOOK, ORDER]
  const windows = [doubled('other-payload', usual), doubled('during', usual), passed('again')]
  expect(findings({ windows, trace: traceOf(usual) }).map(({ cause }) => cause)).toEqual([
    'missing-unique-index',
    'key-without-payload-check',
  ])
})

test('the advice on a window changes when the verdict on a plain repeat becomes known', () => {
  const usual = [LOOK, ORDER]
  const during = doubled('during', usual)
  const causeWith = (...others: readonly WindowResult[]) =>
    adviceFor(during, { windows: [during, ...others], trace: traceOf(usual) })?.cause
  expect([causeWith(), causeWith(doubled('again', usual))]).toEqual(['missing-unique-index', 'repeat-not-recognized'])
})

test('a window that passed, was not reached or was not run gets no advice', () => {
  const missed = { ...doubled('kill', [ORDER]), reached: false }
  for (const window of [passed('again'), missed, windowNotRun('kill')]) {
    expect(adviceFor(window, { windows: [window] })).toBeUndefined()
  }
})

test('a finding shows its steps, the fix, the guide and a token', () => {
  const lines = ['ARRIVES', ORDER, 'ANSWERS 201 {}', 'ARRIVES', ORDER, 'ANSWERS socket hang up']
  const windows = [windowOf({ fault: 'again', verdict: 'DUPLICATE', lines })]
  expect(findings({ windows, trace: traceOf([ORDER]) }).flatMap((one) => findingLines(one, drill, '/shop'))).toEqual([
    'DUPLICATE: delivered again',
    '   1. process 1: POST /orders arrives',
    '   2. process 1: sql:1:insert into orders -> INSERT 0 1',
    '   3. process 1: answers 201 {}',
    '   4. process 1: POST /orders arrives',
    '   5. process 1: sql:2:insert into orders -> INSERT 0 1',
    '   6. process 1: gives no answer (socket hang up)',
    expect.stringMatching(/^ {3}fix: A repeat of the delivery ran `insert into orders` again: /),
    '   guide: effectively-once/docs/operate/drill-findings.md#repeat-not-recognized',
    '   again: npx --no effectively-once drill replay d2:orders.drill.ts:again',
  ])
})

test('a replay of deliveries at once that passes says that this can be chance', () => {
  const text = (window: WindowResult) => replayLines(window, { windows: [window] }).join('\n')
  expect(text(passed('at-once'))).toContain('do not always overlap')
  expect(text(passed('again'))).not.toContain('overlap')
})

test('every window has a line with its token, also one that passed or was not run', () => {
  const windows = [passed('again'), windowNotRun('at-once')]
  expect(tokenLines({ ...drill, windows }, '/shop')).toEqual([
    'one effect       d2:orders.drill.ts:again',
    'NOT RUN          d2:orders.drill.ts:at-once',
  ])
})

test('a process that ends by itself is reported once for each cure, although all windows pass', () => {
  const died = (...causes: readonly string[]) => ({ deaths: causes.map((cause) => ({ actor: 1, cause })) })
  const client = "unhandled 'error' event of Client"
  const windows = [
    passed('reset', died(`${client}: read ECONNRESET`, `${client}: Connection terminated`)),
    passed('again', died(`${client}: write EPIPE`)),
    passed('retention', died('process.exit(1)')),
    passed('kill'),
  ]
  expect(findings({ windows })).toEqual([])
  const [first, second, ...others] = exits({ windows }).map((exit) => exitLines(exit, drill, '/shop').join('\n'))
  expect(first).toMatch(/^NOTE: the process ended by itself in 2 windows, such as: delivered again\n.*write EPIPE/)
  expect(first).toContain("pool.on('connect'")
  expect(second).toMatch(/in 1 window, .*\n.*process\.exit\(1\).*supervisor/)
  expect(others).toEqual([])
})

test('text of the handler reaches the terminal without control characters, and cannot add lines', () => {
  const noisy = '\u001b[2J\u001b]0;title\u0007a\rb\u009bc\u202ed\be'
  const lines = ['ARRIVES', 'ANSWERS 500']
  const run = passed(
    'again',
    { output: `${noisy}\nok`, ended: [{ delivery: 0, kind: 'refused', reason: `${noisy}\nok` }] },
    lines,
  ).run
  if (run === undefined) throw new Error('no run')
  const events = run.events.map((event) => ({ ...event, text: `${event.text} ${noisy}\nok` }))
  const printed = steps({ ...run, events })
  expect(printed.filter((line) => /[\p{Cc}\u202e]/u.test(line) || !line.startsWith('  '))).toEqual([])
  expect(printed).toHaveLength(6)
  expect(adviceOf({ cause: 'no-known-cause', sentence: noisy }).sentence).not.toMatch(/\p{Cc}/u)
})

test('every link leads to its section in a guide that the package ships, and every section has a cause', () => {
  const text = readFileSync(GUIDE, 'utf8')
  const links = CAUSES.map((cause) => adviceOf({ cause, sentence: '' }).docs)
  const sections = [...anchorsOf(text.replaceAll(/^##? .*$/gm, ''))]
  expect(links.toSorted()).toEqual(sections.map((anchor) => `effectively-once/${GUIDE}#${anchor}`).toSorted())
  expect(JSON.parse(readFileSync('package.json', 'utf8')).files).toContain('docs')
})

test('the SQL of the guide runs', async () => {
  const blocks = readFileSync('examples/drills/fixes.sql', 'utf8')
    .split(/^-- #region .+$/m)
    .slice(1)
  expect(blocks.length).toBeGreaterThan(10)
  const database = await createDatabase()
  const client = new pg.Client({ connectionString: database.url })
  await client.connect()
  try {
    for (const code of blocks) await client.query(code.replaceAll('$1', "'d-1'"))
    const { rows } = await client.query(
      'select (select state from orders), (select done from claims), status from handled',
    )
    expect(rows).toEqual([{ state: 'paid', done: true, status: 201 }])
  } finally {
    await client.end()
    await database.drop()
  }
})
