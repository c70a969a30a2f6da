/** A database that takes no writes for a while, or whose answer is lost, while a call leaves it. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
  await setup.admin.query(`
    create table fault (state text);
    create sequence refusals;
    create function refuse() returns trigger language plpgsql as $$
    declare v_state text := (select state from fault);
    begin
      if v_state is not null then
        perform nextval('refusals');
        raise exception 'not now' using errcode = v_state;
      end if;
      return new;
    end $$;
    create trigger refuse before insert or update on effectively_once.step for each row execute function refuse()`)
})

afterAll(() => setup.close())

test.each([
  ['only reads, as after a failover', '25006'],
  ['has no room', '53100'],
  ['ends the statement for its time', '57014'],
  ['does not get a lock', '55P03'],
])('I11: the answer of a provider is kept until it is stored while the database %s', async (_name, state) => {
  const { admin } = setup
  let calls = 0
  await admin.query(`select setval('refusals', 1)`)
  const running = setup.once().run({ scope: 'refused', key: randomUUID(), payload: null }, (op) =>
    op.effect('charge', {
      request: null,
      delivery: 'at-most-once',
      async call() {
        calls += 1
        await admin.query('insert into fault values ($1)', [state])
        return { id: 'ch_1' }
      },
    }),
  )
  const refused = eventually('a write was refused', async () => {
    const { rows } = await admin.query('select last_value::int as n from refusals')
    return rows[0].n > 1
  })
  await Promise.race([refused, running])
  await admin.query('delete from fault')
  expect(await running).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  expect(calls).toBe(1)
})

test.each([
  ['has no room', '53100'],
  ['ends the statement for its time', '57014'],
  ['rolls it back for the sake of others', '40001'],
])('I11: the answer to a replaced owner is kept until it is stored while the database %s', async (_name, state) => {
  const { admin } = setup
  const operation = { scope: 'refused', key: randomUUID(), payload: null }
  let calls = 0
  const run = () =>
    setup.once().run(operation, (op) =>
      op.effect('charge', {
        request: null,
        delivery: 'at-most-once',
        async call() {
          calls += 1
          await setup.advance(30_000)
          await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
          await admin.query(`select setval('refusals', 1)`)
          await admin.query('insert into fault values ($1)', [state])
          return { id: 'ch_1' }
        },
      }),
    )
  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  // More often than one statement is sent again.
  await eventually('the answer was refused again and again', async () => {
    const { rows } = await admin.query('select last_value::int as n from refusals')
    return rows[0].n > 4
  })
  await admin.query('delete from fault')
  await eventually('the answer has settled it', async () => {
    const outcome = await run().catch(() => undefined)
    return outcome?.state === 'succeeded' && outcome.value.id === 'ch_1'
  })
  expect(calls).toBe(1)
})

test('SC8, I11: at-most-once: an intent whose answer was lost is followed by the call, for nothing was called before', async () => {
  const proxy = await tcpProxy({ target: { port: Number(new URL(setup.url).port) } })
  try {
    const once = setup.once({ connectionString: proxy.through(setup.url) })
    const lost = proxy.swallow('job.write_step')
    void lost.met.then(() => lost.disarm())
    let calls = 0
    const outcome = await once.run({ scope: 'refused', key: randomUUID(), payload: null }, (op) =>
      op.effect('charge', {
        request: null,
        delivery: 'at-most-once',
        call() {
          calls += 1
          return 'ch_1'
        },
      }),
    )
    expect(outcome).toMatchObject({ state: 'succeeded', value: 'ch_1' })
    expect([calls, lost.count]).toEqual([1, 1])
  } finally {
    await proxy.close()
  }
})
