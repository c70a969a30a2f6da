/** A pause drops no tick, and the commands say how to run only the newest. */
import { expect, test } from 'vitest'
import { passTick } from '../../../tools/testing/pass-time.ts'
import { onPostgres } from '../../support/scenes/list.ts'

const ACT = ['--actor', 'ann', '--reason', 'outage']

test('pause, list and resume count the waiting jobs, and their command leaves the newest of each schedule', async (context) => {
  const { cli, pool, ...scene } = await onPostgres(context)
  const once = scene.once
  const ran: string[] = []
  const kind = once.define('digest', { handler: (op) => void ran.push(`${op.scope[0]} ${op.key}`) })
  const schedules = ['a', 'b'].map((scope) => once.schedule('daily', { cron: '0 9 * * *', kind, payload: null, scope }))
  let newest: string[] = []
  for (let day = 0; day < 3; day++) {
    await pool.query(`update effectively_once.operation set created_at = created_at - interval '1 day'`)
    newest = []
    for (const [index, schedule] of schedules.entries())
      newest.push(`${'ab'[index]} daily@${(await passTick(once, schedule))?.at.toJSON()}`)
  }

  expect((await cli('pause', '--kind', 'digest', ...ACT)).out).toMatch(/wait to run: 6\..*only the newest/s)
  const { out } = await cli('list')
  expect(out).toContain('Jobs of digest that wait to run: 6')
  const words = /effectively-once (cancel --waiting .*) --actor/.exec(out)?.[1]?.split(' ') ?? []
  expect((await cli(...words, ...ACT)).code).toBe(0)
  expect((await cli('resume', '--kind', 'digest', ...ACT)).out).toMatch(/wait to run: 2\..*only the newest/s)

  const worker = once.worker({ kinds: [kind] })
  await worker.start()
  await worker.drain()
  await once.close()
  expect(ran.toSorted()).toEqual(newest)
})

test('a kind without a schedule gets no such advice', async (context) => {
  const { cli, once } = await onPostgres(context)
  await once.define('mail', { handler() {} }).start({ scope: 'shop', key: 'mail-7', payload: null })
  const { out } = await cli('pause', '--kind', 'mail', ...ACT)
  expect([out.includes('wait to run: 1.'), out.includes('newest')]).toEqual([true, false])
})
