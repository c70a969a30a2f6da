/** `show` with anything, on PostgreSQL: what it prints, and what it finds in tables that are larger than a sample. */
import { expect, test } from 'vitest'
import { messageEntries } from '../../../src/admin/timeline/message-entries.ts'
import { markId } from '../../../src/domain/inbox/message/identity.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { identify, type ScopeInput } from '../../../src/domain/operation/identity.ts'
import { createOnce } from '../../../src/index.ts'
import { markOf, quarantineOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { ACT, KEYS } from '../../support/scenes/encrypted-shop.ts'
import { onPostgres, type Scene, UNTIL } from '../../support/scenes/list.ts'

const store = ({ once }: Scene, scope: ScopeInput, key: string) => once.transaction({ scope, key, payload: 1 }, () => 1)
const said = (code: number, text: RegExp) => ({ code, out: expect.stringMatching(text) })

test.concurrent('one hit is printed, several are listed, and an exact scope keeps its output', async (context) => {
  const scene = await onPostgres(context)
  const show = (...words: string[]) => scene.cli('show', '--scope', 'acme', ...words)
  await store(scene, ['acme', 'POST /orders'], 'k-1')
  expect(await show('--key', 'k-1')).toEqual(said(0, /^Scope +\["acme","POST \/orders"\]\nKey +k-1$/m))
  await store(scene, ['acme', 'POST /refunds'], 'k-1')
  expect(await show('--key', 'k-1')).toEqual(said(0, /^This key names several.*POST \/refunds.*POST \/orders/s))
  await store(scene, 'acme', 'k-1')
  expect(await show('--key', 'k-1')).toEqual(said(0, /^Operation.*This key names several operations \(3\)/s))
  expect(JSON.parse((await show('--key', 'k-1', '--json')).out)).toMatchObject({ scope: '["acme"]', others: [{}, {}] })
  expect(await show('--key', 'k-2')).toEqual(said(1, /No such operation/))
  expect(await show('--key', 'k-1', '--from', '7d')).toEqual(said(2, /without --key/))
  await scene.pool.query('drop index effectively_once.operation_scope')
  expect(await show('--from', '7d')).toEqual(said(1, /migrate --index scope/))
  await scene.cli('migrate', '--index', 'scope')
  const after = /--after (\S+)\./.exec((await show('--from', '7d', '--limit', '2')).out)?.[1] ?? ''
  expect(JSON.parse((await show('--after', after, '--json')).out).hits).toMatchObject([{ name: 'POST /orders' }])
  expect(await show('--to', '7d')).toEqual(said(0, /no operation in the period/))
})

test.concurrent('a message is printed, and its text cannot control the terminal', async (context) => {
  const { add, pool, cli } = await onPostgres(context)
  await add('paid')
  const { rows } = await pool.query('update effectively_once.outbox set topic = $1 returning id', [
    'x\n\u001b[2Jforged',
  ])
  const { out } = await cli('show', rows[0].id)
  expect(out).toMatch(/^Message .*forged\nState +pending/s)
  expect(out).not.toMatch(/(?!\n)\p{C}|^.?\[2J/mu)
})

test.concurrent('in large tables, known names find what the sample lacks, and the rest is named', async (context) => {
  const scene = await onPostgres(context)
  const { once, pool } = scene
  for (const name of ['POST /rare', 'webhook:stripe', 'usual', 'unheard-of']) await store(scene, ['acme', name], 'k-1')
  await scene.store.routes?.add('POST /rare', 'POST /rare')
  const mark = markOf('a', { id: markId('rare', '', 'evt_1'), consumer: 'rare', messageId: 'evt_1' })
  await scene.store.inbox.quarantine([quarantineOf(mark)])
  // These rows come first by id and last by expiry, so the samples hold no others.
  const LOW = `lpad(to_hex(n), 32, '0')::uuid`
  await pool.query(`set search_path = effectively_once;
    drop index operation_scope;
    insert into operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at)
    select ${LOW}, ${LOW}, 'succeeded', 'raw', '', '["t' || n || '","usual"]', 1, '2200-01-01' from generate_series(1, 1100) n;
    insert into inbox_quarantine (mark_id, consumer, source, fingerprint, reason, queue, topic, transport, body, received_at)
    select ${LOW}, 'busy', '', '', 'refused', 'q', 't', '{}', '', now() from generate_series(1, 1100) n;
    insert into outbox (lane, id, topic, payload, encoding, content_type, headers)
    select 0, ${LOW}, 't', '', 'text', '', '{}' from generate_series(1, 10001) n;
    reset search_path`)
  const guessed = await once.admin.find({ scope: 'acme', key: 'k-1' })
  expect(guessed.hits.map(({ name }) => name)).toEqual(['usual', 'webhook:stripe', 'POST /rare'])
  expect(guessed.unsearched).toEqual([expect.stringContaining('migrate --index scope')])
  expect((await once.admin.find('evt_1')).hits).toMatchObject([{ state: 'quarantined' }])
  expect((await once.admin.find(crypto.randomUUID())).unsearched.join()).toMatch(
    /pairs of consumer.*first 10000 events/,
  )
  await once.migrate({ index: 'scope' })
  const { hits, unsearched } = await once.admin.find({ scope: 'acme', key: 'k-1' })
  expect([hits[0]?.id, hits.length, unsearched]).toEqual([identify(['acme', 'unheard-of'], 'k-1').id, 4, []])
})

test.concurrent('with encryption, listeners that fail or start a job are found, also after an erasure', async (context) => {
  const scene = await onPostgres(context)
  const once = createOnce({ store: scene.store, encryption: KEYS, quiet: true })
  const job = once.define('mail', { handler: () => 1 })
  const fail = () => Promise.reject(Object.assign(new Error('no'), { code: 'NO_STOCK' }))
  const listeners = await once.listen({
    mail: { topics: ['paid'], job },
    stock: { topics: ['paid'], handle: fail, attemptsMax: 1 },
  })
  context.onTestFinished(() => listeners.stop())
  const { value: id } = await once.transaction({ scope: ['acme', 'orders'], key: 'k-1', payload: 1 }, ({ outbox }) =>
    outbox.add({ topic: 'paid', payload: 1 }),
  )
  const told = async () => (await messageEntries(engineOf('test', once), [id])).entries.map(({ text }) => text)
  await context.expect
    .poll(told, UNTIL)
    .toEqual(
      expect.arrayContaining(['The listener mail applied the message.', expect.stringMatching(/stock .*NO_STOCK/)]),
    )
  expect((await once.admin.find(id)).hits).toMatchObject([{ type: 'message', state: 'quarantined' }])
  await once.admin.erase({ scope: 'acme' }, ACT)
  expect((await once.admin.find({ scope: 'acme', key: 'k-1' })).hits).toMatchObject([{ name: 'orders' }])
})

test.concurrent('a message whose id is also a key is printed, and the operation is listed', async (context) => {
  const scene = await onPostgres(context)
  const mark = markOf('a', { id: markId('billing', '', 'evt_1'), messageId: 'evt_1' })
  await scene.store.inbox.quarantine([quarantineOf(mark)])
  await store(scene, 'orders', 'evt_1')
  expect(await scene.cli('show', 'evt_1')).toEqual(said(0, /^Message +evt_1.*Timeline.*several matches.*orders/s))
})
