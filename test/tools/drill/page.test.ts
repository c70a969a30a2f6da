/** The parts of the drill's page that need no browser. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { anchorsOf } from '../../../scripts/docs/markdown.ts'
import { folded } from '../../../tools/drill/report/page/fold.ts'
import { guideSection } from '../../../tools/drill/report/page/guide.ts'
import { clipped, markup, render } from '../../../tools/drill/report/page/markup.ts'
import { isArrow, type Sequence, sequenceOf } from '../../../tools/drill/report/page/sequence.ts'
import { shareable } from '../../../tools/drill/report/page/shareable.ts'
import type { RunEvent } from '../../../tools/drill/run/event.ts'
import { begin, commit, delivery, insert, step, struck } from './events.ts'

const lines = ({ rows }: Sequence): readonly string[] =>
  rows.map((row) =>
    isArrow(row)
      ? [`${row.from} ${row.cut ? 'x' : '>'} ${row.to}: ${row.text}`, row.result, row.change].filter(Boolean).join(', ')
      : `${row.kind}: ${row.text}`,
  )
const transactions = ({ spans }: Sequence): readonly string[] =>
  spans.filter(({ kind }) => kind !== 'life').map(({ kind, first, last }) => `${kind} ${first}-${last}`)

test('picture: a kill before COMMIT rolls the transaction back, and the next process commits its own', () => {
  const first = [delivery(1), ...begin(1), ...insert(1), ...struck(step(1, 'sql:COMMIT'), 'kill')]
  const sequence = sequenceOf([...first, delivery(2), ...begin(2), ...insert(2), ...commit(2)], 'kill')
  expect(sequence.lanes).toEqual(['Sender', 'Process 1', 'Process 2', 'Database'])
  expect(lines(sequence)).toEqual([
    'Sender > Process 1: the job',
    'Process 1 > Database: BEGIN',
    'Process 1 > Database: insert into orders, 1 row, not committed yet',
    'Process 1 x Database: COMMIT, never arrives',
    'fault: Process 1 is killed just before it sends `COMMIT`.',
    'note: The open transaction is rolled back.',
    'Sender > Process 2: the job',
    'Process 2 > Database: BEGIN',
    'Process 2 > Database: insert into orders, 1 row, not committed yet',
    'Process 2 > Database: COMMIT, committed',
  ])
  expect(transactions(sequence)).toEqual(['rolled back 1-5', 'committed 7-9'])
})

test('picture: a COMMIT whose answer is lost stays committed', () => {
  const sequence = sequenceOf([...begin(1), ...insert(1), ...struck(commit(1), 'lost')], 'lost')
  expect(lines(sequence).slice(2, 4)).toEqual([
    'Process 1 > Database: COMMIT, committed',
    'Database x Process 1: answer never arrives',
  ])
  expect(transactions(sequence)).toEqual(['committed 0-2'])
})

test('picture: the COMMIT of a transaction that only read is not marked as a change', () => {
  const read = step(1, 'sql:select from orders', { text: 'SELECT 1', inTransaction: true })
  expect(lines(sequenceOf([...begin(1), ...read, ...commit(1)], 'none')).at(-1)).toBe('Process 1 > Database: COMMIT')
})

test('picture: a step that a fault holds back reaches its server after the other process', () => {
  const written = { text: 'INSERT 0 1', durable: true }
  const held = step(1, 'sql:insert into orders', written)
  const goesOn: RunEvent = { actor: 1, kind: 'note', text: 'goes on' }
  const events = [...struck(held.slice(0, 1), 'during'), ...step(2, 'sql:insert into orders', written), goesOn]
  expect(lines(sequenceOf([...events, ...held.slice(1)], 'during')).slice(1)).toEqual([
    'Process 2 > Database: insert into orders, 1 row, committed',
    'note: Process 1 goes on.',
    'Process 1 > Database: insert into orders, 1 row, committed',
  ])
})

test('picture: equal calls at the same time keep their answers, and a call that waits for a lock gets its own arrow', () => {
  const read = () => step(1, 'sql:select from orders', { text: 'SELECT 0' })
  const [one, two, blocked] = [read(), read(), insert(2)]
  const together = [one[0], two[0], one[1], two[1], blocked[0], ...commit(1), blocked[1]] as RunEvent[]
  expect(lines(sequenceOf(together, 'none'))).toEqual([
    'Process 1 > Database: select from orders, 0 rows',
    'Process 1 > Database: select from orders, 0 rows',
    'Process 2 > Database: insert into orders',
    'Process 1 > Database: COMMIT, committed',
    'Database > Process 2: insert into orders, 1 row, not committed yet',
  ])
})

test('picture: a repeated delivery is marked as the fault, and a message passes the broker', () => {
  const once = () => [delivery(0, 'a message is published to orders'), ...step(1, 'amqp:ack', { text: 'sent' })]
  const sequence = sequenceOf([...once(), ...once()], 'again')
  expect(sequence.lanes).toEqual(['Sender', 'Broker', 'Process 1'])
  expect(lines(sequence).slice(0, 4)).toEqual([
    'Sender > Broker: message to orders',
    'Broker > Process 1: the message',
    'Process 1 > Broker: ack, sent',
    expect.stringMatching(/^fault: The same delivery comes again/),
  ])
})

test('picture: each server has a lane, and the processes of a crash loop share one', () => {
  const servers = ['sql:BEGIN', 'redis:SET NX', 'amqp:publish events', 'socket:send mail'].flatMap((name) =>
    step(1, name),
  )
  const services = ['provider', 'localhost:4000'].flatMap((service) => step(1, 'http:GET /', undefined, service))
  const { lanes } = sequenceOf([...servers, ...services, ...[2, 3, 4, 5, 6].map((actor) => delivery(actor))], 'none')
  expect(lanes.join(', ')).toBe(
    'Sender, Process 1, Process 2, Process 3, Process 4+, Database, Redis, Broker, Mail, Provider, Service',
  )
})

test('picture: a long repetition is folded, and three equal steps are not', () => {
  const polls = (times: number) => Array.from({ length: times }, () => [...begin(1), ...commit(1)]).flat()
  const sequence = folded(sequenceOf(polls(30), 'none'), 48)
  expect(lines(sequence).slice(2)).toEqual(['fold: The last 2 steps repeat 29 more times'])
  expect(transactions(sequence)).toEqual(['committed 0-1'])
  expect(folded(sequenceOf(polls(3), 'none'), 48).rows).toHaveLength(6)
})

test('picture: a long run keeps its start, its fault and its end, and says how many steps are left out', () => {
  const reads = (from: number) =>
    Array.from({ length: 100 }, (_, n) => step(1, `sql:select from t${from + n}`, { text: '' })).flat()
  const events = [...reads(0), ...struck(step(1, 'sql:update orders'), 'reset'), ...reads(100)]
  const shown = lines(folded(sequenceOf(events, 'reset'), 5))
  expect(shown.map((line) => line.replace(/.*Database: /, ''))).toEqual([
    'select from t0',
    'fold: 99 steps left out',
    'update orders, never arrives',
    'fault: The connection breaks before `update orders` arrives.',
    'select from t100',
    'fold: 98 steps left out',
    'select from t199',
  ])
})

test.each([
  ['at run (/home/ann/shop/src/a.ts:3:1)', 'at run (src/a.ts:3:1)'],
  ['at file:///home/ann/shop/src/a.ts:3:1', 'at src/a.ts:3:1'],
  ['at (/nix/x/node_modules/pg/lib/client.js:1:2)', 'at (…/node_modules/pg/lib/client.js:1:2)'],
  ["ENOENT, open '/Users/bob/keys.pem'", "ENOENT, open '…/keys.pem'"],
  ['at C:\\Users\\bob\\a.js:1:2', 'at …/a.js:1:2'],
  ['cwd:/home/bob/other is gone', 'cwd:…/other is gone'],
  ['in /home/ann/shop', 'in …/shop'],
  ['no postgres://ann:p@s/s@127.0.0.1:5432/db here', 'no postgres://ann:***@127.0.0.1:5432/db here'],
  ["postgres://ann:it's@127.0.0.1", 'postgres://ann:***@127.0.0.1'],
  ['redis://:secret@127.0.0.1', 'redis://:***@127.0.0.1'],
  ['cut off at amqp://ann:secr', 'cut off at amqp://ann:***'],
  ['POST /pay?access_token=a&sig=b&ref=1', 'POST /pay?access_token=***&sig=***&ref=1'],
  ['db?password=secret&ssl=1', 'db?password=***&ssl=1'],
  ['\u001B[31mred\u001B[0m\u202E', 'red'],
])('page: %j is shown as %j', (text, shown) => {
  expect(shareable(text, ['/home/ann/shop'])).toBe(shown)
})

test.each([
  'POST /home/orders',
  'http:GET /app/a.js',
  '{"next":"/orders/1"}',
  'http://localhost:3000/home/a',
  '</pre>',
])('page: %j is no path of this machine, and stays', (text) => {
  expect(shareable(text, ['/app'])).toBe(text)
})

test('page: inserted strings are text, and are cleaned before they are shortened', () => {
  const page = markup`<p title="${'"><b>'}">${['<i>', clipped('postgres://ann:long-secret@127.0.0.1', 20)]}</p>`
  expect(render(page, (text) => shareable(text, []))).toBe(
    '<p title="&quot;&gt;&lt;b&gt;">&lt;i&gt;postgres://ann:***@1…</p>',
  )
})

test('page: every section of the guide can be shown, and no Markdown is left in it', () => {
  const guide = 'docs/operate/drill-findings.md'
  const [, ...anchors] = anchorsOf(readFileSync(guide, 'utf8'))
  for (const anchor of anchors) {
    const section = render(guideSection(`effectively-once/${guide}#${anchor}`), (text) => text)
    expect(section, anchor).toContain('Read the guide')
    expect(section.replaceAll(/<pre>[^<]*<\/pre>/g, ''), anchor).not.toMatch(/`|\]\(|\*\*| \| /)
  }
  expect(guideSection('effectively-once/docs/missing.md#a')).toBeUndefined()
})
