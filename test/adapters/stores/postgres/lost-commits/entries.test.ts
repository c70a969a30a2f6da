/** The entry of a loss, from its report to its acceptance. ./watch.release.test.ts causes real losses. */
import { Registry } from 'prom-client'
import { expect, test, vi } from 'vitest'
import { prometheus } from '../../../../../src/adapters/prometheus/index.ts'
import type { PostgresLostCommits } from '../../../../../src/adapters/stores/postgres/lost-commits/store.ts'
import { attention } from '../../../../../tools/console/reads/attention.ts'
import { onPostgres, UNTIL } from '../../../../support/scenes/list.ts'

const [FROM, TO, LATER] = ['2026-03-01T09:30:00.000Z', '2026-03-01T09:31:00.000Z', '2026-03-01T09:40:00.000Z']
const STARTED_MS = Date.parse('2026-02-01')
const BY = ['--actor', 'ann', '--reason', 'compared']

test('a loss is one entry in list, the console and the gauges until a person accepts it', async (context) => {
  const { once, store, cli } = await onPostgres(context)
  const losses = (await store.lostCommits?.()) as PostgresLostCommits
  const reportByAnother = () => losses.add({ from: FROM, to: LATER }, STARTED_MS, Date.parse(FROM))
  await losses.add({ from: FROM, to: TO }, STARTED_MS, Date.parse(FROM))
  await reportByAnother()
  await once.admin.purge()

  const { out } = await cli('list')
  expect(out).toMatch(new RegExp(`^Lost commits: 1\n.*commits-lost +${FROM} +${TO}`, 's'))
  expect(out).toContain(`all steps of docs/operate/restore.md, with the window from ${FROM} to ${TO}`)
  expect(await attention(once.admin)).toMatchObject({
    findings: [{ state: 'commits-lost', name: `from ${FROM} to ${TO}` }],
    advice: [{ commands: [expect.stringContaining(`account --lost-until ${TO}`)] }],
  })
  const registry = new Registry()
  prometheus(once, registry)
  const gauge = 'standstills{place="operations",state="commits-lost"} 1'
  await vi.waitFor(async () => expect(await registry.metrics()).toContain(gauge), UNTIL)

  expect(await cli('account', '--lost-until', FROM, ...BY)).toEqual({
    code: 1,
    out: expect.stringContaining('No listed loss'),
  })
  expect((await cli('account', '--lost-until', 'soon', ...BY)).out).toContain('takes a time in ISO 8601')
  expect((await cli('account', '--lost-until', TO, '--dry-run', ...BY)).code).toBe(2)
  expect(await cli('account', '--lost-until', TO, ...BY)).toEqual({
    code: 0,
    out: expect.stringMatching(/^accounted\n/),
  })
  expect((await cli('account', '--lost-until', TO, ...BY)).code).toBe(1)
  await reportByAnother()
  expect((await cli('list')).out).toMatch(/^Nothing needs attention/)
  expect(await once.admin.audit()).toMatchObject([{ act: 'database.account', actor: 'ann' }])
})

test('an accepted loss is listed again if the old server has committed after its end', async (context) => {
  const { once, store, cli } = await onPostgres(context)
  const losses = (await store.lostCommits?.()) as PostgresLostCommits
  await losses.add({ from: null, to: TO }, STARTED_MS, Date.parse(FROM))
  await cli('account', '--lost-until', TO, ...BY)
  await losses.add({ from: null, to: LATER }, STARTED_MS, Date.parse(TO) + 1_000)
  expect((await once.admin.standstills()).findings).toMatchObject([{ loss: { from: null, to: LATER } }])
})
