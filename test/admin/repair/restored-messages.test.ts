/** What `restored` and the timeline of a job in doubt say to the operator. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type JobMessage } from '../../../src/index.ts'
import { onPostgres, UNTIL } from '../../support/scenes/list.ts'

const RESTORED = ['restored', '--from', '1h', '--to', '1s', '--confirm', '--actor', 'ann', '--reason', 'test']

test('a mistyped sequence is a usage error that names it, and nothing is changed', async (context) => {
  const { once, cli } = await onPostgres(context)
  expect(await cli(...RESTORED, '--keep-sequence', 'public.invoce_seq')).toEqual({
    code: 2,
    out: expect.stringContaining('"public.invoce_seq"'),
  })
  expect(await once.admin.audit()).toEqual([])
})

test('the timeline of a job in doubt tells no crash and no call that were only assumed', async (context) => {
  const { store, cli } = await onPostgres(context)
  const once = createOnce({ store, quiet: true })
  context.onTestFinished(() => once.close())
  const pay = once.define('pay', {
    key: () => 'order',
    handler: (op) => op.effect('charge', { request: null, delivery: 'at-most-once', call: () => null }),
  })
  await pay.add(null)
  expect((await cli(...RESTORED)).code).toBe(0)
  const id = (await once.admin.unfinished({ states: ['processing'] }))[0]?.id ?? ''
  expect((await cli('show', id)).out).not.toContain('crashed')
  await once.work({ forMs: 10_000 })
  const { out } = await cli('show', id)
  expect(out).toMatch(/continued after the restore.*may have made the call charge in the lost window/s)
  expect(out).not.toMatch(/crashed|pay made the call/)
})

test('list and show print no provider key that the lost call may not have had', async (context) => {
  const { store, cli, pool } = await onPostgres(context)
  const once = createOnce({ store, quiet: true })
  context.onTestFinished(() => once.close())
  const mail = once.define('mail', {
    handler: (op, _message: JobMessage<number>) =>
      op.effect('send', { request: null, delivery: 'at-most-once', call: () => null }),
  })
  const pay = once.define('pay', {
    key: () => 'order',
    handler: (op) => op.transaction('book', ({ outbox }) => outbox.add({ topic: 'paid', payload: Date.now() })),
  })
  await pay.add(null)
  expect((await cli(...RESTORED)).code).toBe(0)
  await once.listen({ mail: { topics: ['paid'], job: mail } })
  await once.work()
  await expect.poll(() => once.admin.unfinished(), UNTIL).toHaveLength(1)
  const { rows } = await pool.query(
    `select operation_id as id, provider_key as key from effectively_once.step where name = 'send'`,
  )
  for (const command of [
    ['list', '--state', 'unknown'],
    ['show', rows[0].id],
  ]) {
    for (const { out } of [await cli(...command), await cli(...command, '--json')]) {
      expect(out).toContain('by your reference')
      expect(out).not.toContain(rows[0].key)
    }
  }

  const reader = `reader_${randomUUID().slice(0, 8)}`
  const { rows: columns } = await pool.query(`select table_name, string_agg(quote_ident(column_name), ',') as names
    from information_schema.columns where table_schema = 'effectively_once' and table_name in ('operation', 'step')
      and column_name not in ('payload', 'result') group by 1`)
  await pool.query(`create role ${reader}; grant usage on schema effectively_once to ${reader}`)
  for (const { table_name, names } of columns)
    await pool.query(`grant select (${names}) on effectively_once.${table_name} to ${reader}`)
  const restricted = new pg.Pool({ connectionString: pool.options.connectionString, options: `-c role=${reader}` })
  context.onTestFinished(() => restricted.end())
  const listed = await postgres(restricted).jobs.list({ states: ['unknown'], limit: 1 })
  expect(listed).toMatchObject([{ unknownEffects: [{ name: 'send', providerKey: '' }] }])
})
