/** What `restored` does with the sequences of an application on PostgreSQL. */
import { expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { ACT, application } from '../../adapters/stores/postgres/moves.ts'
import { listLoss } from '../../support/scenes/lost-commits.ts'
import { lost } from './restored.cases.ts'

async function shop() {
  const { root, role, pool } = await application()
  const once = createOnce({ store: postgres(pool), quiet: true })
  await root.query(`create table orders (id serial); grant all on sequence orders_id_seq to ${role}`)
  await once.define('pay', { key: () => 'order', handler: () => null }).add(null)
  const value = async (text: string) => Number((await root.query(`select ${text} as n`)).rows[0].n)
  const doubted = () => value('(select count(*) from effectively_once.step)')
  return { root, role, once, doubted, nextOrder: () => value(`nextval('orders_id_seq')`) }
}

test('without a decision about sequences nothing is changed, and 0 or keeping each is one', async () => {
  const { once, doubted, nextOrder } = await shop()
  const restore = (more = {}) => once.admin.restored({ ...lost(), confirm: true, ...more })
  await expect(restore()).rejects.toThrow(/Give --skip-sequences/)
  expect([await doubted(), await once.admin.audit()]).toEqual([0, []])
  await restore({ skipSequences: 0 })
  await restore({ keepSequences: ['public.orders_id_seq'] })
  expect([await doubted(), await nextOrder()]).toEqual([1, 1])
})

test.for([
  ['no right', ''],
  ['only the right to draw numbers', 'usage on schema reports to ROLE; grant usage on sequence reports.runs to ROLE'],
  ['no right on its schema', 'all on sequence reports.runs to ROLE'],
])('a sequence with %s is named before anything changes, and can be kept', async ([, grant = '']) => {
  const { root, role, once, doubted, nextOrder } = await shop()
  await root.query('create schema reports; create sequence reports.runs')
  if (grant !== '') await root.query(`grant ${grant.replaceAll('ROLE', role)}`)
  const options = { ...lost(), skipSequences: 100 }
  expect((await once.admin.restored(options)).sequences).toMatchObject([{ skips: 100 }, { skips: 0, isDenied: true }])
  await expect(once.admin.restored({ ...options, confirm: true })).rejects.toThrow(/reports\.runs.*--keep-sequence/)
  expect([await doubted(), await nextOrder()]).toEqual([0, 1])
  await once.admin.restored({ ...options, confirm: true, keepSequences: ['reports.runs'] })
  expect([await doubted(), await nextOrder()]).toEqual([1, 102])
})

test('a role that may not write the doubt skips no sequence', async () => {
  const { root, role, once, nextOrder } = await shop()
  await root.query(`revoke insert on effectively_once.doubt from ${role}`)
  await expect(once.admin.restored({ ...lost(), skipSequences: 100, confirm: true })).rejects.toThrow(
    /permission|right/,
  )
  expect([await nextOrder(), await once.admin.audit()]).toEqual([1, []])
})

test('without a window, sequences skip beside a running job, but only while a loss is listed', async () => {
  const { root, once, doubted, nextOrder } = await shop()
  await root.query(`update effectively_once.operation set lease_until = now() + interval '1 hour'`)
  const skip = { ...ACT, skipSequences: 1_000_000, confirm: true }
  await expect(once.admin.restored(skip)).rejects.toThrow('needs fromMs and toMs')
  await listLoss(root, { from: '2026-03-01T09:30:00.000Z', to: '2026-03-01T09:31:00.000Z' })
  await expect(once.admin.restored({ ...skip, fromMs: 1 })).rejects.toThrow('needs fromMs and toMs')
  expect(await once.admin.restored({ ...lost(), ...skip })).toMatchObject({ answer: 'inUse' })
  expect(await once.admin.restored(skip)).toMatchObject({ answer: 'restored', operations: [], messages: 0 })
  expect([await doubted(), await nextOrder()]).toEqual([0, 1_000_001])
  expect(await once.admin.audit()).toMatchObject([{ act: 'database.restored' }])
})
