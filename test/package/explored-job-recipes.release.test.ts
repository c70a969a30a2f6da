/** `explore` on the manual's blocks about children, priority, several events and debouncing that move no money. */
import { expect, test, vi } from 'vitest'
import { builtExplore } from '../support/built-explore.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'
import { block, core, type End, type Given, outcome, usual } from '../support/scenes/manual-blocks.ts'

vi.setConfig({ testTimeout: 1_200_000 })

const faultsMax = 1
const DAY = 86_400_000
const tables = 'create table notes (at serial, text text)'
const notes = async ({ query }: End) => (await query('select text from notes order by at')).map(({ text }) => text)

/** A handler that stores the text of its payload. */
function noting<Payload>(textOf: (payload: Payload) => unknown) {
  return (op: Shop, payload: Payload) =>
    op.transaction(
      'note',
      async ({ tx }: Shop) => void (await tx.query('insert into notes (text) values ($1)', [textOf(payload)])),
    )
}

test('many-jobs.md: the parent counts the statements that were made', async () => {
  const open = block('docs/jobs/many-jobs.md', 'statements.monthly', 'monthly')
  const accountsOf = (month: string) => [1, 2].map((customer) => ({ month, customer }))
  const render = ({ customer }: Shop) => (customer === 1 ? 'sent' : core.rejected('CLOSED'))
  await builtExplore({
    faultsMax,
    app: (given: Given) => open({ ...usual(given), DAY, accountsOf, render }),
    start: ({ monthly }: Shop) => monthly.add('2026-11'),
    check: async ({ app }: End) => expect((await outcome(app.monthly, '2026-11')).value).toEqual({ sent: 1 }),
  })
})

test('many-jobs.md: a report is announced only after it was made', async () => {
  const open = block('docs/jobs/many-jobs.md', 'report.announce', 'announce')
  await builtExplore({
    faultsMax,
    tables,
    app(given: Given) {
      const names = usual(given)
      const report = names.once.define('report', { key: String, handler: noting(String) })
      const sendMail = async () => (await given.pool.query('select from notes')).rowCount
      return open({ ...names, DAY, report, sendMail })
    },
    async start({ report, announce }: Shop) {
      await report.add('2026-11', { delayMs: 2_000 })
      await announce.add('2026-11')
    },
    possible: { cancel: ({ report }: Shop) => report.cancel('2026-11') },
    async check({ app }: End) {
      const isMade = (await outcome(app.report, '2026-11')).state === 'succeeded'
      const expected = isMade ? { value: 1 } : { rejection: { code: 'NO_REPORT' } }
      expect(await outcome(app.announce, '2026-11')).toMatchObject(expected)
    },
  })
})

test('many-jobs.md: a job polls until the export has ended, also after an error', async () => {
  const poll = block('docs/jobs/many-jobs.md', "'exported'", 'file')
  await builtExplore({
    faultsMax,
    app(given: Given) {
      const { once } = usual(given)
      const statuses = ['running', undefined, 'running']
      function readExport() {
        const status = statuses.length > 0 ? statuses.shift() : 'done'
        if (status === undefined) throw new Error('the provider is down')
        return { status, url: '/7.csv' }
      }
      const handler = async (op: Shop, id: string) => (await poll({ op, id, DAY, readExport })).file.value
      return { once, fetching: once.define('export', { key: String, handler }) }
    },
    start: ({ fetching }: Shop) => fetching.add('7'),
    check: async ({ app }: End) => (await outcome(app.fetching, '7')).value.status === 'done',
  })
})

test('limits.md: an express order overtakes, and gets one receipt although it is added twice', async () => {
  const open = block('docs/jobs/limits.md', 'isExpress', 'addReceipt')
  const waiting = Array.from({ length: 10 }, (_, at) => ({ id: `usual-${at}`, isExpress: false }))
  await builtExplore({
    tables,
    faultsMax: 1,
    app: (given: Given) => open({ ...usual(given), sendReceipt: noting(({ id }: Shop) => id) }),
    async start({ once, addReceipt }: Shop) {
      await once.transaction({ scope: 'shop', key: 'orders', payload: null }, async () => {
        for (const order of [...waiting, { id: 'express', isExpress: true }]) await addReceipt(order)
      })
      await expect(addReceipt({ id: 'express', isExpress: false })).rejects.toMatchObject({
        code: 'IDEMPOTENCY_KEY_REUSED',
      })
    },
    async check(end: End) {
      const sent = await notes(end)
      expect([sent.length, end.faults.length > 0 || sent.indexOf('express') < 10]).toEqual([11, true])
    },
  })
})

test('waits.md: the job gets the decision whose sender was told so', async () => {
  const open = block('docs/jobs/waits.md', 'const DECISION', 'expense, decide')
  const decides = (value: string) => (shop: Shop) =>
    shop.once.transaction({ scope: 'people', key: value, payload: null }, async ({ tx }: Shop) => {
      if (['delivered', 'early'].includes(await shop.decide('7', value)))
        await tx.query('insert into notes (text) values ($1)', [value])
    })
  await builtExplore({
    faultsMax,
    tables,
    app: (given: Given) => open({ ...usual(given), DAY }),
    start: ({ expense }: Shop) => expense.add('7'),
    expected: { approves: decides('approved') },
    possible: { withdraws: decides('withdrawn') },
    async check(end: End) {
      const winners = await notes(end)
      expect([(await outcome(end.app.expense, '7')).value]).toEqual(winners.length > 0 ? winners : ['expired'])
    },
  })
})

test('jobs.md: three changes in a row give one reminder, and a later change is not lost', async () => {
  const open = block('docs/jobs/jobs.md', 'cart.remind', 'onChange')
  await builtExplore({
    tables,
    app: (given: Given) => open({ ...usual(given), remind: noting(({ items }: Shop) => items) }),
    async start({ onChange }: Shop) {
      for (const items of [1, 2, 3]) await onChange({ id: 'cart', items })
    },
    // A repeated change would run the job again, as it should.
    faultsMax: 1,
    possible: { changes: ({ onChange }: Shop) => onChange({ id: 'cart', items: 4 }) },
    async check(end: End) {
      expect(end.faults.includes('changes') ? ['4', '3,4'] : ['3']).toContain((await notes(end)).join())
    },
  })
})
