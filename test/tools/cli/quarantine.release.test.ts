/** Quarantined messages through the command, as processes of their own, on a database where real flows put them there. */
import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, unprocessable } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'
import { command } from '../../support/built.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { withoutWaiting } from '../../support/watches.ts'

const main = command()
/** Starting a process takes a second on a busy machine. */
const PROCESSES_MS = 120_000
const PERSON = ['--actor', 'ann', '--reason', 'ticket 4711']

let database: { readonly url: string; drop(): Promise<void> }
let pool: pg.Pool
let once: LiveOnce<pg.PoolClient>

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url, max: 5 })
  once = createOnce({ store: postgres(pool) })
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

async function cli(...words: string[]) {
  const child = spawn(process.execPath, [main, ...words], {
    env: { ...process.env, DATABASE_URL: database.url },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let [out, err] = ['', '']
  child.stdout.on('data', (chunk: Buffer) => {
    out += chunk.toString()
  })
  child.stderr.on('data', (chunk: Buffer) => {
    err += chunk.toString()
  })
  const [code] = await event(child, 'close')
  return { code, out: out.trim(), err: withoutWaiting(err).trim() }
}

/** Commits messages and lets a relay try them; a payload over the broker's limit is quarantined. */
async function relayed(broker: MemoryBroker, payloads: readonly string[]): Promise<void> {
  await once.transaction({ scope: 'orders', key: payloads.join(), payload: null }, async ({ outbox }) => {
    for (const text of payloads) await outbox.add({ topic: 'order.created.v1', payload: { text } })
  })
  const relay = once.relay({ broker, pollMs: 20 })
  await relay.start()
  await relay.drain()
  await relay.stop()
}

const audit = async (act: string) =>
  (await pool.query('select actor, subject, reason from effectively_once.audit where act = $1 order by seq', [act]))
    .rows

test('R45, I16: a quarantined message of the outbox is listed, and sent back by a person under its own id', {
  timeout: PROCESSES_MS,
}, async () => {
  const narrow = memoryBroker({ messageBytesMax: 40 })
  narrow.queue('all', { topics: ['#'] })
  await relayed(narrow, ['small', 'x'.repeat(100)])
  const listed = await cli('list', '--only', 'outbox', '--json')
  expect(listed).toMatchObject({ code: 0, err: '' })
  const { operations, outbox, inbox } = JSON.parse(listed.out)
  expect({ operations, inbox }).toEqual({ operations: [], inbox: [] })
  expect(outbox).toMatchObject([{ topic: 'order.created.v1', reason: 'invalid' }])
  const { id } = outbox[0]
  expect((await cli('list')).out).toMatch(new RegExp(`^${id} {2}\\S+Z {2}order.created.v1 +no +invalid `, 'm'))
  expect(await cli('redrive', id, '--outbox')).toMatchObject({ code: 2, err: expect.stringContaining('--actor') })
  expect(await cli('redrive', id, ...PERSON)).toMatchObject({ code: 1, err: expect.stringContaining('--outbox') })
  expect(await audit('outbox.redrive')).toEqual([])
  expect(await cli('redrive', id, '--outbox', ...PERSON)).toEqual({
    code: 0,
    out: `${id}  redriven`,
    err: expect.stringContaining(`undo redrive --outbox ${id}`),
  })
  expect(await audit('outbox.redrive')).toEqual([{ actor: 'ann', subject: id, reason: 'ticket 4711' }])
  expect(await cli('redrive', id, '--outbox', ...PERSON, '--json')).toEqual({
    code: 1,
    out: JSON.stringify({ answers: [{ id, answer: 'notFound' }] }),
    err: '',
  })
  const broker = memoryBroker()
  broker.queue('all', { topics: ['#'] })
  const received: string[] = []
  const consumer = once.consumer({
    name: 'all',
    source: broker.source('all'),
    handle: ({ message }) => void received.push(message.id),
  })
  await consumer.start()
  await relayed(broker, ['another'])
  await eventually('the message that was sent back and another arrive', () => received.length === 2)
  await consumer.stop()
  expect(received).toContain(id)
  expect((await cli('list')).out).toBe('Nothing needs attention.')
})

test('R45, I16: a quarantined delivery is listed, and comes back to its consumer under its own id, once', {
  timeout: PROCESSES_MS,
}, async () => {
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['#'] })
  await relayed(broker, ['one', 'two'])
  const applied: string[] = []
  let refuses = true
  const consumer = once.consumer({
    name: 'billing',
    source: broker.source('billing'),
    pollMs: 20,
    handle: ({ message }) => {
      if (refuses) throw unprocessable('no such\u001b[2J customer')
      applied.push(message.id)
    },
  })
  await consumer.start()
  const entries = () => once.admin.quarantined({ of: 'inbox' }).then(({ inbox }) => inbox)
  await eventually('both are quarantined', async () => (await entries()).length === 2)
  const [first, second] = await entries()
  const ids = [first?.id ?? '', second?.id ?? '']
  const { out } = await cli('list')
  expect(out).toContain('(inbox): 2\n')
  expect(out).toMatch(new RegExp(`billing +order.created.v1 +${first?.messageId} +refused `))
  expect(out).not.toContain('\u001b')
  const page = JSON.parse((await cli('list', '--only', 'inbox', '--after', ids[0] ?? '', '--json')).out)
  expect(page.inbox).toMatchObject([{ id: ids[1], messageId: second?.messageId }])
  refuses = false
  const sent = await cli('redrive', ...ids, '4711', '--inbox', ...PERSON)
  expect(sent).toMatchObject({ code: 1, out: `${ids[0]}  redriven\n${ids[1]}  redriven\n4711  notFound` })
  expect(sent.err).toContain('1 of 3')
  await eventually('both are applied', () => applied.length === 2)
  expect(new Set(applied)).toEqual(new Set([first?.messageId, second?.messageId]))
  expect(await audit('inbox.redrive')).toMatchObject([
    { actor: 'ann', subject: `billing/${first?.markId}`, reason: 'ticket 4711' },
    { actor: 'ann', subject: `billing/${second?.markId}`, reason: 'ticket 4711' },
  ])
  expect(await cli('redrive', ...ids, '--inbox', ...PERSON)).toMatchObject({ code: 1 })
  await consumer.stop()
  expect(applied).toHaveLength(2)
})

test('I16: a person removes quarantined messages permanently; a dry run lists them and changes nothing', {
  timeout: PROCESSES_MS,
}, async () => {
  const broker = memoryBroker({ messageBytesMax: 40 })
  broker.queue('audit', { topics: ['#'] })
  await relayed(broker, ['few', 'y'.repeat(100)])
  const consumer = once.consumer({
    name: 'audit',
    source: broker.source('audit'),
    handle: () => {
      throw unprocessable('no')
    },
  })
  await consumer.start()
  await eventually('it is quarantined', async () => (await once.admin.quarantined({ of: 'inbox' })).inbox.length === 1)
  await consumer.stop()
  const { outbox, inbox } = await once.admin.quarantined()
  const [message, entry] = [outbox[0]?.id ?? '', inbox[0]?.id ?? '']
  const preview = await cli('discard', message, '--outbox', ...PERSON, '--dry-run')
  expect(preview).toMatchObject({ code: 0, out: expect.stringMatching(new RegExp(`^${message} `, 'm')) })
  expect(await cli('discard', entry, '4711', '--inbox', ...PERSON, '--dry-run')).toMatchObject({
    code: 1,
    out: expect.stringMatching(new RegExp(`^${entry} .*refused`, 'm')),
    err: '1 of the ids is not in quarantine',
  })
  expect(await once.admin.quarantined()).toEqual({ outbox, inbox })
  expect(await cli('discard', message, '--outbox', ...PERSON)).toEqual({
    code: 0,
    out: `${message}  discarded`,
    err: expect.stringContaining(`undo discard --outbox ${message}`),
  })
  expect(await cli('discard', entry, '4711', '--inbox', ...PERSON, '--json')).toEqual({
    code: 1,
    out: JSON.stringify({
      answers: [
        { id: entry, answer: 'discarded' },
        { id: '4711', answer: 'notFound' },
      ],
    }),
    err: '',
  })
  expect(await once.admin.quarantined()).toEqual({ outbox: [], inbox: [] })
  expect(await audit('outbox.discard')).toEqual([{ actor: 'ann', subject: message, reason: 'ticket 4711' }])
  expect(await audit('inbox.discard')).toMatchObject([{ actor: 'ann', subject: `audit/${inbox[0]?.markId}` }])
  expect(await cli('undo', 'discard', entry, '--inbox', ...PERSON)).toMatchObject({ code: 0, out: `${entry}  undone` })
  expect((await cli('discard', entry, '--inbox', '--final', ...PERSON)).err).toContain('Its content is removed')
})

test('invalid ids and conflicting flags are wrong use, and nothing is changed', async () => {
  const wrong = [
    ['list', '--only', 'nothing'],
    ['list', '--only', 'outbox', '--after', '1'],
    ['list', '--only', 'inbox', '--state', 'parked'],
    ['redrive', '1; drop table x', '--inbox', ...PERSON],
    ['redrive', '99999999999999999999', '--inbox', ...PERSON],
    ['redrive', '1', '--outbox', ...PERSON],
    ['redrive', '1', '--inbox', '--outbox', ...PERSON],
    ['redrive', '1', '--override', ...PERSON],
    ['discard', '1', ...PERSON],
    ['undo', 'discard', '1', ...PERSON],
    ['undo', 'discard', '1', 'x', '--inbox', ...PERSON],
    ['undo', 'purge', ...PERSON],
    ['undo', 'account', 'k', '--effect', 'charge', ...PERSON],
    ['resolve', '--provider-key', 'k', '--not-applied', '--whole-operation', ...PERSON],
    ['discard', '1', '--outbox', '--inbox', ...PERSON],
    ['discard', '1', '--outbox', '--dry-run', ...PERSON],
    ['discard', '1', '--inbox', '--actor', 'ann'],
    ['redrive', '1', '2', ...PERSON],
    ['redrive', '1', '--inbox', '--actor', '', '--reason', 'x'],
    ['redrive', '1', '--inbox', '--actor', 'ann', '--reason', 'a\0b'],
    ['redrive', '1', '--inbox', '--actor', 'ann\ud800', '--reason', 'x'],
  ]
  const { signal } = new AbortController()
  const env = { DATABASE_URL: database.url }
  for (const words of wrong) {
    const code = await run(words, '0.0.0', { out: () => {}, err: () => {}, env, cwd: process.cwd(), signal })
    expect(code, words.join(' ')).toBe(2)
  }
})
