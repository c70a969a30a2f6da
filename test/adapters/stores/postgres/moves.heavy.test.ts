/** A database that was moved, upgraded or copied, used by a role with the documented rights. */
import { expect, onTestFinished, test } from 'vitest'
import { createLedger, transfer } from '../../../../src/adapters/ledger/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { BECOME_COPY } from '../../../support/database.ts'
import { ACT, add, application, eachOf, MOVE, relayOf } from './moves.ts'

const FROM_20 = eachOf('S', 'alter sequence %s restart with 20')
const PERSON = ['--actor', 'ann', '--reason', 'moved']

async function cli(url: string, ...words: string[]) {
  const out: string[] = []
  const print = (line: string) => void out.push(line)
  const io = { out: print, err: print, env: { DATABASE_URL: url }, cwd: process.cwd() }
  const code = await run([...words, ...PERSON], '0.0.0', { ...io, signal: new AbortController().signal })
  return { code, text: out.join('\n') }
}

async function published(once: Parameters<typeof relayOf>[0], count: number): Promise<number[]> {
  const { relay, sent } = await relayOf(once)
  await relay.start()
  await expect.poll(() => sent.length, { timeout: 30_000 }).toBe(count)
  await relay.stop()
  return sent
}

test('I8: messages that were written between a move and its adoption follow the older ones, even if the new clock is behind', async () => {
  const { root, once, url } = await application()
  await root.query(FROM_20)
  await add(once, 1, 2)
  await root.query(`update effectively_once.outbox set created_at = created_at + interval '1 hour'; ${MOVE}`)
  await add(once, 3, 4)
  expect(await cli(url, 'adopt')).toMatchObject({ code: 0, text: expect.stringMatching(/^adopted.*outbox.* 2 rows/s) })
  await add(once, 5)
  expect(await published(once, 5)).toEqual([1, 2, 3, 4, 5])
  expect(await once.admin.adopt(ACT)).toEqual({ answer: 'unchanged', lifted: [], renumbered: 0 })
  const { rows } = await root.query(`select act from effectively_once.audit where actor = 'ann' order by seq`)
  expect(rows).toEqual([{ act: 'database.adopt' }])
})

test('I8: the order is restored after the sequence has passed the older messages', async () => {
  const { root, once } = await application()
  await root.query(eachOf('S', 'alter sequence %s restart with 3'))
  await add(once, 1)
  await root.query(MOVE)
  await add(once, 2, 3)
  await expect(add(once, 4)).rejects.toThrow(/behind its table.*effectively-once adopt/s)
  await add(once, 4)
  await once.admin.adopt(ACT)
  expect(await published(once, 4)).toEqual([1, 2, 3, 4])
})

test('I8: a new message that has the number of a parked one follows it', async () => {
  const { root, once } = await application()
  await add(once, 1)
  await root.query(`with moved as (delete from effectively_once.outbox returning *)
    insert into effectively_once.outbox_parked select *, now(), 1, now(), 'returned' from moved; ${MOVE}`)
  await add(once, 2)
  expect(await once.admin.adopt(ACT)).toMatchObject({ renumbered: 1 })
  expect(await published(once, 2)).toEqual([1, 2])
})

test('after a dump health names the command, and the adoption keeps an order that the clock contradicts', async () => {
  const { root, once } = await application()
  await add(once, 1)
  await root.query(`update effectively_once.outbox set created_at = created_at + interval '1 hour';
    ${BECOME_COPY}`)
  await add(once, 2)
  const { relay, sent } = await relayOf(once)
  await relay.start()
  await expect.poll(async () => (await relay.health()).reason, { timeout: 30_000 }).toMatch(/copy.* adopt/)
  expect(await relay.health()).toMatchObject({ state: 'storeUnavailable' })
  expect(await once.admin.adopt(ACT)).toEqual({ answer: 'adopted', lifted: [], renumbered: 0 })
  await expect.poll(() => sent, { timeout: 30_000 }).toEqual([1, 2])
  await expect.poll(async () => (await relay.health()).state, { timeout: 30_000 }).toBe('running')
})

test.each(['check', 'migrate'] as const)(
  '%s lifts every sequence, and restores the order of inbox and history',
  async (start) => {
    const { root, pool, once } = await application()
    const ledger = createLedger(pool)
    const post = (id: string) => ledger.post({ id, movements: transfer('a', 'b', 5n, 'EUR') })
    await post('first')
    await once.define('kind', { handler: async () => {} }).start({ scope: 's', key: 'k', payload: null })
    const write = (name: string) =>
      root.query(`insert into effectively_once.inbox_waiting
        (id, consumer, source, message_id, fingerprint, reason, due_at, queue, topic, ordering_key, transport, body)
      values (gen_random_uuid(), 'c', 's', '${name}', '', 'behind', now(), 'q', 't', 'key', '{}', '');
      insert into effectively_once.job_event (operation_id, fence, event) select id, 0, '${name}' from effectively_once.operation;
      insert into effectively_once.undo (act, subject, former) values ('operation.redrive', 's', '"${name}"');
      insert into effectively_once.audit (actor, act, subject, reason) values ('a', 'a', 's', 'r');
      insert into effectively_once.inbox_quarantine
        (mark_id, consumer, source, fingerprint, reason, queue, topic, transport, body, received_at)
      values (gen_random_uuid(), 'c', 's', '', 'refused', 'q', 't', '{}', '', now())`)
    await root.query(FROM_20)
    await write('old')
    await root.query(MOVE)
    await write('new')
    await expect(post('second')).rejects.toThrow(/behind its table.*effectively-once adopt/s)
    await once[start]()
    await write('newest')
    expect(await post('second')).toMatchObject({ kind: 'posted' })
    const { rows } = await root.query(`select
    (select string_agg(message_id, ' ' order by seq) from effectively_once.inbox_waiting) as inbox,
    (select string_agg(event, ' ' order by seq) from effectively_once.job_event) as history,
    (select string_agg(former #>> '{}', ' ' order by seq) from effectively_once.undo) as undo,
    (select count(*)::int from effectively_once.sequence_states(true) where r_highest > r_drawn) as behind`)
    expect(rows).toEqual([{ inbox: 'old new newest', history: 'old new newest', undo: 'old new newest', behind: 0 }])
  },
)

test('an adoption that meets a lock changes nothing', async () => {
  const { root, once } = await application()
  await root.query(FROM_20)
  await add(once, 1)
  await root.query(MOVE)
  const writer = await root.connect()
  await writer.query('begin; lock effectively_once.outbox in row exclusive mode')
  const { answer } = await once.admin.adopt(ACT)
  await writer.query('rollback')
  writer.release()
  expect(answer).toBe('busy')
  expect(await once.admin.adopt(ACT)).toMatchObject({ answer: 'adopted', lifted: ['outbox'] })
})

test('every table has a replica identity, and every sequence is known to the lift', async () => {
  const { root } = await application()
  const { rows } = await root.query(`select relname from pg_class c
    where relnamespace = 'effectively_once'::regnamespace and case relkind
      when 'r' then relreplident <> 'f' and not exists (select from pg_index where indrelid = c.oid and indisprimary)
      when 'S' then c.oid not in (select r_sequence::regclass from effectively_once.sequence_states(false)) end`)
  expect(rows).toEqual([])
})

test('relay and consumer work on a server that refuses the functions of the log, the control file and sessions', async () => {
  const { root, once } = await application()
  const refusing = (name: string) => `create or replace function pg_catalog.${name}() returns pg_lsn language plpgsql
    as $$ begin raise exception 'wal_level must be set to ''logical''' using errcode = '55000'; end $$`
  await root.query(`${refusing('pg_current_wal_flush_lsn')}; ${refusing('pg_current_wal_insert_lsn')};
    revoke execute on function pg_control_system, pg_terminate_backend from public`)
  await add(once, 1, 2)
  expect((await once.admin.standstills({ stillMs: 0 })).unread).toEqual([])
  const { relay, broker } = await relayOf(once)
  broker.queue('own', { topics: ['t'] })
  const handled: unknown[] = []
  const consumer = once.consumer({
    name: 'c',
    source: broker.source('own'),
    handle: async ({ message }) => void handled.push(message.body),
  })
  onTestFinished(() => consumer.stop())
  await Promise.all([relay.start(), consumer.start()])
  await expect.poll(() => new Set(handled), { timeout: 30_000 }).toEqual(new Set([1, 2]))
})

test('another environment refuses a copy until reset-copy has deleted the work of the original', async () => {
  const { onceOf, url } = await application()
  const production = onceOf({ environment: 'production' })
  await production.check()
  await add(production, 1)
  await production.define('pay', { handler: async () => {} }).start({ scope: 's', key: 'k', payload: null })
  const staging = onceOf({ environment: 'staging' })
  const kind = staging.define('pay', { handler: async () => {} })
  const { relay, broker } = await relayOf(staging)
  const refusal = {
    code: 'WRONG_ENVIRONMENT',
    message: expect.stringMatching(/production.*reset-copy --environment staging/s),
  }
  for (const part of [
    relay,
    staging.worker({ kinds: [kind] }),
    staging.schedule('s', { everyMs: 60_000, kind, payload: null }),
    staging.consumer({ name: 'c', source: broker.source('q'), handle: async () => {} }),
  ])
    await expect(part.start()).rejects.toMatchObject(refusal)
  await onceOf().check()
  await staging.migrate()

  const reset = (...flags: string[]) => cli(url, 'reset-copy', '--environment', 'staging', ...flags)
  expect((await reset('--dry-run')).text).toMatch(/Would delete 1 unpublished .* 1 unfinished/)
  expect(await reset()).toMatchObject({ code: 0, text: expect.stringMatching(/Deleted 1 unpublished .* 1 unfinished/) })
  await add(staging, 2)
  expect((await reset()).text).toMatch(/^unchanged/)
  expect(await published(staging, 1)).toEqual([2])
  await expect(production.check()).rejects.toMatchObject({ code: 'WRONG_ENVIRONMENT' })
})

test('running parts take no work after the database has changed its environment, and a database in use is not reset', async () => {
  const { pool, onceOf, once } = await application()
  const { relay } = await relayOf(onceOf({ environment: 'staging' }))
  await relay.start()
  await expect.poll(async () => (await relay.health()).lanes, { timeout: 30_000 }).toEqual([0])
  expect(await once.admin.resetCopy({ ...ACT, environment: 'other' })).toMatchObject({ answer: 'inUse' })
  await once.admin.adopt({ ...ACT, environment: 'production' })
  await expect.poll(async () => (await relay.health()).reason, { timeout: 30_000 }).toBe('WRONG_ENVIRONMENT')
  const { jobs } = postgres(pool, { environment: 'staging' })
  await expect(jobs.claimDue([{ kind: 'pay', version: 1, leaseMs: 1_000, claimsMax: 3 }], 1)).rejects.toMatchObject({
    code: 'WRONG_ENVIRONMENT',
  })
})

test('the empty audit of a new server may be cleared before a move, and one with a row may not', async () => {
  const { root } = await application()
  await root.query('delete from effectively_once.audit')
  await root.query(`insert into effectively_once.audit (actor, act, subject, reason) values ('a', 'a', 's', 'r')`)
  await expect(root.query('delete from effectively_once.audit')).rejects.toMatchObject({ code: 'EO012' })
})

test('a move with no write before the lift keeps an order of the inbox that the clock contradicts', async () => {
  const { root, once } = await application()
  await root.query(`insert into effectively_once.inbox_waiting
      (id, consumer, source, message_id, fingerprint, reason, due_at, queue, topic, ordering_key, transport, body, created_at)
    select gen_random_uuid(), 'c', 's', n, '', 'behind', now(), 'q', 't', 'key', '{}', '', now() - n * interval '1 second'
    from generate_series(1, 2) as n; ${MOVE}`)
  expect(await once.admin.adopt(ACT)).toMatchObject({ lifted: ['inbox_waiting'], renumbered: 0 })
})

test('an application starts after the tables got another owner than the functions', async () => {
  const { root, role, once } = await application()
  await root.query(`alter function effectively_once.has_sequence_behind owner to ${role}`)
  await expect(once.check()).resolves.toBeUndefined()
})

test.each(['worker', 'consumer'] as const)('a database with an idle %s and no relay is not reset', async (name) => {
  const { root, onceOf } = await application()
  const production = onceOf({ environment: 'production' })
  const { broker } = await relayOf(production)
  const part =
    name === 'worker'
      ? production.worker({ kinds: [production.define('pay', { handler: async () => {} })] })
      : production.consumer({ name: 'c', source: broker.source('q'), handle: async () => {} })
  onTestFinished(() => part.stop())
  await part.start()
  // Another pool, as the command has.
  const { admin } = createOnce({ store: postgres(root), quiet: true })
  const reset = () => admin.resetCopy({ ...ACT, environment: 'staging', dryRun: true })
  await expect.poll(reset, { timeout: 30_000 }).toMatchObject({ answer: 'inUse' })
})

test('the function that renumbers rows takes no SQL from its caller', async () => {
  const { pool } = await application()
  const { rows } = await pool.query(`select pg_get_function_arguments('effectively_once.renumber'::regproc) as takes`)
  expect(rows).toEqual([{ takes: 'p_table text, p_drawn bigint' }])
  await expect(pool.query(`select effectively_once.renumber('secret', 1)`)).rejects.toMatchObject({ code: '22004' })
})
