/** The reason that a timeline gives for a wait is true. */
import { expect, test } from 'vitest'
import { identify } from '../../../src/domain/operation/identity.ts'
import { BECOME_COPY } from '../../support/database.ts'
import { onPostgres } from '../../support/scenes/list.ts'
import { ANN } from '../orders.ts'

const JOB = { scope: 'acme', key: 'a', payload: null }
const { id } = identify(JOB.scope, JOB.key)

test('an event without an ordering key waits for the pause of its listener, and then for its turn', async (context) => {
  const { once, add } = await onPostgres(context)
  const listeners = await once.listen({ mail: { topics: ['paid'], handle() {} } })
  await once.admin.pause({ listener: 'mail' }, ANN)
  await add('paid')
  await listeners.drain()
  await listeners.stop()
  const [{ messageId = '' } = {}] = (await once.admin.matching({ of: 'inbox', waiting: true })).items
  const next = async () => (await once.admin.timeline({ messageId })).next
  expect.soft(await next()).toMatchObject([
    {
      event: 'paused',
      text: expect.stringMatching(/listener mail: its listener has been paused for [^.]+\.$/),
      commands: [expect.stringContaining('resume --listener mail')],
    },
  ])
  await once.admin.resume({ listener: 'mail' }, ANN)
  expect(await next()).toMatchObject([{ text: expect.stringMatching(/its turn has not come\.$/) }])
})

test('no worker is promised to a delayed job whose kind is paused', async (context) => {
  const { once } = await onPostgres(context)
  await once.define('pay', { handler() {} }).start(JOB, { delayMs: 3_600_000 })
  await once.admin.pause({ kind: 'pay' }, ANN)
  expect((await once.admin.timeline({ id })).next).toMatchObject([
    { event: 'due', text: expect.stringContaining('The job pay is due in') },
    { event: 'paused', commands: [expect.stringContaining('resume --kind pay')] },
  ])
})

test('a job in a copy of the database waits for adopt, and not for a worker', async (context) => {
  const { once, pool } = await onPostgres(context)
  await once.define('pay', { handler() {} }).start(JOB)
  await pool.query(BECOME_COPY)
  expect((await once.admin.jobs()).jobs).toMatchObject([{ why: { cause: 'other-cluster' } }])
  expect((await once.admin.timeline({ id })).next).toMatchObject([{ text: expect.stringContaining('waits for adopt') }])
})
