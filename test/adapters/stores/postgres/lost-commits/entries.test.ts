/** The entry of a loss, from its report to its acceptance. ./new-server.heavy.test.ts causes real losses. */
import { Registry } from 'prom-client'
import { expect, test, vi } from 'vitest'
import { prometheus } from '../../../../../src/adapters/prometheus/index.ts'
import { attention } from '../../../../../tools/console/reads/attention.ts'
import { onPostgres, UNTIL } from '../../../../support/scenes/list.ts'
import { listLoss } from '../../../../support/scenes/lost-commits.ts'

const [FROM, TO] = ['2026-03-01T09:30:00.000Z', '2026-03-01T09:31:00.000Z']
const BY = ['--actor', 'ann', '--reason', 'compared']

test('list advises the runbook in place of starting work, until the loss is accepted', async (context) => {
  const { once, pool, cli } = await onPostgres(context)
  await once.define('pay', { handler: () => null }).start({ scope: 's', key: 'order', payload: null })
  await once.transaction({ scope: 's', key: 'k', payload: null }, ({ outbox }) =>
    outbox.add({ topic: 't', payload: 1 }),
  )
  await listLoss(pool, { from: FROM, to: TO })
  const listed = async (...words: string[]) => (await cli('list', '--still-ms', '0', ...words)).out
  await expect.poll(() => listed(), UNTIL).toMatch(/no-worker: .*restore\.md.*no-relay: .*restore\.md/s)
  for (const words of [[], ['--json'], ['--only', 'outbox'], ['--only', 'operations']])
    expect(await listed(...words)).not.toMatch(/once\.(work|relay|listen)/)
  await cli('account', '--lost-until', TO, ...BY)
  expect(await listed()).toMatch(/once\.work.*once\.relay/s)
})

test('a loss is one entry in list, the console and the gauges until a person accepts it', async (context) => {
  const { once, pool, cli } = await onPostgres(context)
  await listLoss(pool, { from: FROM, to: TO })
  await once.admin.purge()

  const { out } = await cli('list')
  expect(out).toMatch(new RegExp(`^Lost commits: 1\n.*commits-lost +${FROM} +${TO}`, 's'))
  expect(out).toContain(`all steps of docs/operate/restore.md, with the window from ${FROM} to ${TO}`)
  expect(await attention(once.admin)).toMatchObject({
    findings: [{ state: 'commits-lost', name: `from ${FROM} to ${TO}` }],
    advice: [
      {
        commands: [expect.stringContaining('--skip-sequences'), expect.stringContaining(`account --lost-until ${TO}`)],
      },
    ],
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
  expect((await cli('list')).out).toMatch(/^Nothing needs attention/)
  expect(await once.admin.audit()).toMatchObject([{ act: 'database.account', actor: 'ann' }])
})

test('an accepted loss is listed again only if the old server has committed after its end', async (context) => {
  const { once, pool, cli } = await onPostgres(context)
  const prove = (at: string) =>
    pool.query('select effectively_once.server_list(server, $1) from effectively_once.server_start server', [at])
  const losses = async () => ((await once.admin.standstills()).findings ?? []).flatMap(({ loss }) => loss ?? [])
  await prove(FROM)
  const [first] = await losses()
  expect((await cli('account', '--lost-until', String(first?.to), ...BY)).code).toBe(0)
  await prove(FROM)
  expect(await losses()).toEqual([])
  const later = new Date(Date.now() + 60_000).toJSON()
  await prove(later)
  expect(await losses()).toEqual([{ from: first?.from, to: later }])
})
