/** `list` and `show` as an operator reads them. */
import { readFileSync } from 'node:fs'
import type pg from 'pg'
import { expect, test, vi } from 'vitest'
import { GROUP_STEPS } from '../../../src/admin/inspection/advice.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { BECOME_COPY } from '../../support/database.ts'
import { hanging, onPostgres, type Scene, UNTIL } from '../../support/scenes/list.ts'

const NOW = ['--still-ms', '0']

async function unknownCall({ once }: Scene, key: string, effect = 'charge'): Promise<void> {
  const call = () => Promise.reject(Object.assign(new Error('no answer'), { status: 500 }))
  const order = once.run({ scope: ['acme', 'orders'], key, payload: null }, (op) =>
    op.effect(effect, { request: { card: 'private' }, delivery: 'at-most-once', call }),
  )
  await expect(order).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
}

test.concurrent('list says that nothing needs attention only if it has read everything', async (context) => {
  const { cli, pool, add } = await onPostgres(context)
  expect(await cli('list')).toEqual({
    code: 0,
    out: expect.stringMatching(/^Nothing needs attention\.\nNot checked: .*broker.*$/),
  })
  expect((await cli('list', '--only', 'inbox')).out).toMatch(/^Nothing matches/)
  expect((await cli('list', '--state', 'parked')).out).toMatch(/^Nothing matches/)
  await pool.query('alter table effectively_once.inbox_waiting rename to gone')
  expect(await cli('list')).toEqual({ code: 1, out: expect.stringMatching(/^The list is incomplete.* the inbox: /) })
  await add('paid o-1')
  expect(JSON.parse((await cli('list', '--json', ...NOW)).out)).toMatchObject({
    standstills: [{ of: 'outbox', state: 'no-relay', name: 'paid', count: 1, first: { key: 'o-1' } }],
    unread: [{ of: 'inbox' }],
  })
  await pool.query('drop schema effectively_once cascade')
  expect(JSON.parse((await cli('list', '--json')).out)).toMatchObject({ error: { code: 'SCHEMA_MISSING' } })
})

test.concurrent('list names a copied database, and the transaction that holds events back', async (context) => {
  const { cli, pool, add, once, store } = await onPostgres(context)
  await add('paid')
  const client = await pool.connect()
  context.onTestFinished(() => client.release(true))
  const [{ pid }] = (await client.query('select pg_backend_pid() as pid')).rows
  await client.query('begin')
  await once.in(client).outbox.add({ topic: 'sent', payload: null })
  expect((await cli('list', ...NOW)).out).toMatch(new RegExp(`^left-open +${pid} `, 'm'))
  await client.query('update effectively_once.outbox_lane set deaths = 0')
  const blocked = store.outbox.acquire(0, crypto.randomUUID(), 1_000)
  await vi.waitFor(async () => expect((await cli('list', ...NOW)).out).toContain(`\nblocking  ${pid} `), UNTIL)
  await client.query('commit')
  await blocked
  await client.query(BECOME_COPY)
  expect((await cli('list', ...NOW)).out).toMatch(/^other-cluster +1 .* paid .*effectively-once adopt/ms)
})

test.concurrent('list names a read-only database', async (context) => {
  const { cli, pool } = await onPostgres(context)
  const [{ name }] = (await pool.query('select current_database() as name')).rows
  await pool.query(`alter database "${name}" set default_transaction_read_only = on`)
  expect((await cli('list')).out).toContain(
    `\nread-only  ${name}  default_transaction_read_only is on (source: database)`,
  )
})

test.concurrent('list names handlers that hang in their transaction, but not young ones', async (context) => {
  const { cli, once, add, seen } = await onPostgres(context)
  const hang = ({ tx }: { tx: unknown }) => (tx as pg.PoolClient).query('select 1').then(() => never)
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['#'] })
  const relay = once.relay({ broker })
  const consumer = once.consumer({ name: 'billing', source: broker.source('billing'), handlers: { paid: hang } })
  const order = once.transaction({ scope: 'acme', key: 'o-1', payload: null }, hang)
  context.onTestFinished(async () => void (await Promise.all([order, relay.stop(), consumer.stop()])))
  const never: Promise<void> = hanging(context)
  await Promise.all([add('paid'), relay.start(), consumer.start()])
  await vi.waitFor(async () => {
    const { out } = await cli('list', ...NOW)
    expect(out).toMatch(/^transaction-hangs .* route or once.transaction, /m)
    expect(out).toMatch(/^transaction-hangs .* consumer or listener, /m)
  }, UNTIL)
  expect(await seen(3_600_000)).toEqual([])
})

test.concurrent('a printed step keeps the schema, and works with only its placeholders filled in', async (context) => {
  const scene = await onPostgres(context)
  await unknownCall(scene, 'o-1')
  const id = (await scene.once.admin.unfinished())[0]?.id ?? ''
  const values: Record<string, string> = { ID: id, KIND: 'checkout', JSON: '{}' }
  for (const words of [['show', id], ['list']]) {
    const { out } = await scene.cli(...words, '--schema', 'effectively_once')
    const step = /effectively-once (finish .*)/.exec(out)?.[1] ?? ''
    expect(step).toMatch(/ --schema effectively_once$/)
    if (words[0] === 'show') continue
    expect(await scene.cli(...step.split(' ').map((word) => values[word] ?? word))).toMatchObject({ code: 0 })
  }
})

test.concurrent('a list that is cut off says how much is left out', async (context) => {
  const scene = await onPostgres(context)
  await scene.add('a', 'a', 'b', 'c')
  for (const key of ['1', '2', '3']) await unknownCall(scene, key)
  const { out } = await scene.cli('list', '--limit', '1', ...NOW)
  expect(out).toMatch(/^Unfinished operations: the first 1\n.*^In total: 3\n/ms)
  expect(out).toMatch(/^Events that wait to be published: more than \d\n.*^Rows that are left out: 2\./ms)
  expect(out).not.toContain('private')
})

test.concurrent('stored text forges no line and enters no command', async (context) => {
  const scene = await onPostgres(context)
  const text = '$(echo forged)\n  npx forged\r\u001b[2J\u009b\u202e\u200f\u061c\u2028Nothing needs attention.'
  await scene.add('paid')
  await unknownCall(scene, 'o-1')
  await scene.pool.query('update effectively_once.outbox set topic = $1, ordering_key = $1', [text])
  await scene.pool.query('update effectively_once.step set name = $1, provider_key = $1, request = $1', [text])
  await scene.pool.query('update effectively_once.operation set reason = $1', [text])
  for (const words of [
    ['list', ...NOW],
    ['list', '--json', ...NOW],
    ['show', '--provider-key', text, '--data'],
  ]) {
    const { out } = await scene.cli(...words)
    expect(out).toContain('forged')
    expect(out).not.toMatch(/^ .*forged|^\$|^Nothing|(?!\n)[\p{C}\p{Zl}]/mu)
  }
})

test.concurrent('show finds an operation by key, provider key and id, with its history and audit', async (context) => {
  const scene = await onPostgres(context)
  const { cli } = scene
  await unknownCall(scene, 'o-1')
  await unknownCall(scene, 'o-2')
  const byKey = (key: string) => cli('show', '--scope', '["acme","orders"]', '--key', key, '--json')
  const { id, steps } = JSON.parse((await byKey('o-1')).out)
  const { out } = await cli('show', '--provider-key', steps[0].providerKey)
  expect(out).toContain(`finish ${id} --job KIND`)
  expect(out).toContain(`resolve ${id} --effect charge --found JSON`)
  expect(out).not.toContain('private')
  expect((await cli('show', id, '--data')).out).toContain('Request of charge: {"card":"private"}')
  await cli('resolve', id, '--effect', 'charge', '--found', '7', '--actor', 'ann', '--reason', 'ticket 1')
  expect((await cli('show', id)).out).toMatch(
    /^effect +charge +done .*Z +act +The call charge was resolved.* By ann /ms,
  )
  const hint = /effectively-once (undo .*)/.exec((await cli('show', id)).out)?.[1] ?? ''
  expect(await cli(...hint.split(' '))).toMatchObject({ code: 0, out: expect.stringContaining('undone') })
  expect(JSON.parse((await byKey('o-2')).out).audit).toEqual([])
  await scene.once.transaction({ scope: 'acme', key: 'o-3', payload: null }, () => 1)
  expect((await cli('show', '--scope', 'acme', '--key', 'o-3')).out).toMatch(/^State +succeeded$/m)
  expect(await byKey('o-3')).toMatchObject({ code: 1 })
  for (const words of [[], [id, '--key', 'o-1'], ['--scope', '[acme', '--key', 'o-1']]) {
    expect(await cli('show', ...words)).toMatchObject({ code: 2 })
  }
})

test('docs/reference/cli.md explains every state of a group', () => {
  const page = readFileSync('docs/reference/cli.md', 'utf8')
  expect(Object.keys(GROUP_STEPS).filter((state) => !page.includes(`- \`${state}\`: `))).toEqual([])
})
