/** Filters of `redrive`, `discard` and `cancel`, and `audit`, through the command. */
import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { command } from '../../support/built.ts'
import { eventually } from '../../support/eventually.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { onPostgres } from '../../support/scenes/list.ts'

const ACT = ['--actor', 'ann', '--reason', 'ticket 4711']
const EVENTS = 1_200

test('a redrive that is interrupted, killed and then started twice sends each event back once', async (context) => {
  const { once, pool, add, cli } = await onPostgres(context)
  for (let added = 0; added < EVENTS; added += 100) await add(...Array<string>(100).fill('paid'))
  // A broker that never takes them: each redriven event returns to the quarantine at once.
  const broker = memoryBroker({ messageBytesMax: 1 })
  const relay = once.relay({ broker, pollMs: 20 })
  await relay.start()
  onTestFinished(() => relay.stop())
  const rows = async (table: string) => Number((await pool.query(`select from effectively_once.${table}`)).rowCount)
  await eventually('all are in quarantine', async () => (await rows('outbox_quarantine')) === EVENTS)
  expect((await cli('list')).out).toContain('redrive --outbox --all --dry-run --actor YOU')
  const words = ['redrive', '--outbox', '--all', ...ACT]
  expect((await cli(...words, '--dry-run')).out).toMatch(/^The first 10 of 1200\n.*Would redrive 1200 messages/s)

  const endedBy = async (signal: NodeJS.Signals) => {
    const before = await rows('audit')
    const env = { ...process.env, DATABASE_URL: pool.options.connectionString }
    const child = spawn(process.execPath, [command(), ...words, '--rate', '10'], { env })
    onTestFinished(() => void child.kill('SIGKILL'))
    await eventually('it has begun', async () => (await rows('audit')) > before)
    child.kill(signal)
    const [out, [code]] = await Promise.all([child.stdout.toArray(), event(child, 'close')])
    return { code, out: out.join('') }
  }
  const interrupted = await endedBy('SIGINT')
  expect(interrupted).toEqual({
    code: 130,
    out: expect.stringContaining(`Stopped after ${await rows('audit')} of 1200`),
  })
  await endedBy('SIGKILL')
  const both = await Promise.all([1, 2].map(() => cli(...words, '--rate', '100000', '--json')))
  expect(both.map(({ code }) => code)).toEqual([0, 0])
  const audited = await pool.query(
    'select count(*)::int as acts, count(distinct subject)::int as events from effectively_once.audit',
  )
  expect(audited.rows).toEqual([{ acts: EVENTS, events: EVENTS }])
  await relay.stop()
})

test('a waiting message of a listener is discarded by its id, and the audit log cannot control a terminal', async (context) => {
  const { pool, cli } = await onPostgres(context)
  const once = createOnce({ store: postgres(pool), encryption: { current: 'k', keys: { k: keyOf(1) } }, quiet: true })
  const handle = () => Promise.reject(new RangeError('no'))
  const backoff = { minMs: 3_600_000, maxMs: 3_600_000 }
  const listening = await once.listen({ mail: { topics: ['paid'], handle, backoff, pollMs: 20 } })
  onTestFinished(() => listening.stop())
  const ids = Array.from({ length: 5 }, () => crypto.randomUUID())
  await once.transaction({ scope: 's', key: 'k', payload: null }, async ({ outbox }) => {
    for (const id of ids) await outbox.add({ id, topic: 'paid', payload: null })
  })
  const filter = { of: 'inbox', cause: 'handler-fails', error: 'RangeError', consumer: 'listener:mail' } as const
  const preview = () => once.admin.bulk('redrive', filter, { actor: 'ann', reason: 'look', dryRun: true })
  await eventually('all have failed', async () => (await preview()).total === 5)
  await listening.stop()
  expect((await cli('list', '--still-ms', '0')).out).toContain('redrive --inbox --cause handler-fails --dry-run')

  const discarded = await cli(
    'discard',
    `${ids[0]}`,
    '--inbox',
    '--waiting',
    '--actor',
    'ann',
    '--reason',
    'a\u001b[2Jb',
  )
  expect(discarded).toEqual({ code: 0, out: expect.stringContaining('1 of 1 message discarded.') })
  expect((await preview()).total).toBe(4)
  const { out } = await cli('audit', '--subject', 'listener:mail', '--from', '1h', '--limit', '1')
  expect(out).toContain(`ann discarded the message ${ids[0]} of the topic paid (ID 1). Reason: a [2Jb\nTo see more`)
  expect((await cli('audit', '--after', '2')).out).toContain('quarantined the waiting message')
})

test('a mistake in a filter is refused, and never widens it', async (context) => {
  const { cli, once } = await onPostgres(context)
  for (const [words, sentence] of [
    ['redrive', 'missing required argument'],
    ['cancel --dry-run', 'missing required argument'],
    ['discard --inbox --waiting', 'missing required argument'],
    ['discard --all', 'either --outbox or --inbox'],
    ['redrive --consumer billing', 'add --inbox'],
    ['redrive --outbox --consumer billing', 'unknown option "consumer"'],
    ['redrive --inbox --cause exausted', 'must be exhausted | '],
    ['redrive --inbox --waiting --cause exhausted', 'must be handler-fails'],
    ['redrive 1 --inbox --dry-run', 'is for many at once'],
    ['discard 1 --inbox --topic paid', 'is for many at once'],
    ['cancel --all --rate 0', 'from 1 to 100000'],
    ['cancel --kind=', 'takes text'],
  ] as const) {
    expect(await cli(...words.split(' '), ...ACT), words).toEqual({ code: 2, out: expect.stringContaining(sentence) })
  }
  const misspelt = { actor: 'ann', reason: 'x', dryrun: true }
  await expect(once.admin.bulk('cancel', { of: 'operations' }, misspelt)).rejects.toThrow('did you mean "dryRun"')
})

test('jobs lists delayed jobs page by page, and a cancel with a scope spares other tenants', async (context) => {
  const { once, cli } = await onPostgres(context)
  const remind = once.define('remind', { handler: () => null })
  for (const [at, scope] of ['acme', 'acme-2'].entries())
    await remind.start({ scope, key: `key-${at}`, payload: null }, { delayMs: (at + 1) * 86_400_000 })
  const { out } = await cli('jobs', '--state', 'delayed', '--limit', '1')
  expect(out).toMatch(/DUE\n\S+ +delayed +remind +\["acme"\] +key-0 .*redrive ID/s)
  expect((await cli('jobs', '--after', out.trim().split(' ').at(-1) ?? '')).out).toMatch(/DUE\n.*key-1/)
  for (const scope of ['', '[acme', '[]'])
    expect((await cli('cancel', '--waiting', '--scope', scope, ...ACT)).code).not.toBe(0)
  expect((await cli('cancel', '--waiting', '--scope', 'acme', ...ACT)).out).toContain('1 of 1 operation cancelled')
  expect(JSON.parse((await cli('jobs', '--json')).out).jobs).toMatchObject([{ key: 'key-1' }])
})
