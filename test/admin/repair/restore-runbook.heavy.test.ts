/** docs/operate/restore.md with a real backup. The commands come from the page, in its order. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createOnce, found } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { type Databases, onMongo, onPostgres } from './restored-shops.ts'

interface Order {
  readonly id: number
  readonly name: string
  readonly delivery: 'keyed' | 'at-most-once'
}

interface Charge {
  readonly id: string
  readonly name: string
  readonly key: string
  readonly at: string
}

const ACT = { actor: 'ann', reason: 'test' }

/** One process of a shop whose jobs are keyed by a serial id. Only `keyed` calls reach a provider that knows keys. */
function shop<Tx>(databases: Databases<Tx>, url: string, charges: Charge[]) {
  const database = databases.connect(url)
  const once = createOnce({ store: database.store, quiet: true })
  const pay = once.define('order.pay', {
    key: (order: Order) => order.id,
    async handler(op, { id, name, delivery }) {
      const charge = await op.effect('charge', {
        request: null,
        delivery,
        provider: 'stripeV1',
        settleAfterMs: 0,
        call(_, { idempotencyKey: key }) {
          const first = delivery === 'keyed' ? charges.find((one) => one.key === key) : undefined
          const made = { id: `ch_${charges.length + 1}`, name, key, at: new Date().toISOString() }
          if (first === undefined) charges.push(made)
          return { id: (first ?? made).id }
        },
      })
      await op.transaction('book', async ({ tx }) => {
        await database.book(tx, id, charge.id)
      })
    },
  })
  const mails: string[] = []
  const mail = once.define('order.mail', {
    key: (name: string) => name,
    handler: (op, name) =>
      op.effect('send', { request: name, delivery: 'at-most-once', call: () => ({ id: `m_${mails.push(name)}` }) }),
  })
  const order = (name: string, delivery: Order['delivery']) =>
    once.transaction({ scope: 'shop', key: name, payload: null }, async ({ tx }) => {
      await pay.add({ id: await database.insertOrder(tx, name), name, delivery })
    })
  let stopping: Promise<void> | undefined
  const stop = () => (stopping ??= once.close().then(() => database.close()))
  return { once, database, order, mail, mails, stop, work: () => once.work({ forMs: 10_000 }) }
}

async function commandsOfPage(): Promise<string[][]> {
  const page = await readFile('docs/operate/restore.md', 'utf8')
  const lines = page.match(/(?<=^npx --no effectively-once ).*/gm) ?? []
  return lines.map((line) => (line.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^['"]|['"]$/g, '')))
}

describe('a shop that follows the runbook charges each order once, and finds the payment of a lost order', () => {
  test('on PostgreSQL', () => followRunbook(onPostgres))
  test('on PostgreSQL, after its processes have run', () => followRunbook(onPostgres, true))
  test.skipIf(sharedMongo === undefined)('on MongoDB', () => followRunbook(onMongo(sharedMongo)))
})

async function followRunbook<Tx>(databases: Databases<Tx>, hasRun = false): Promise<void> {
  const [oldUrl, backUp] = await databases.createWithBackup()
  const cwd = await mkdtemp(join(tmpdir(), 'effectively-once-runbook-'))
  onTestFinished(() => rm(cwd, { recursive: true }))
  const charges: Charge[] = []
  const before = shop(databases, oldUrl, charges)
  await before.order('paid', 'at-most-once')
  await before.order('keyed', 'keyed')
  await before.order('unpaid', 'at-most-once')
  const [paidId, , unpaidId] = (await before.once.admin.unfinished({ states: ['processing'] })).map(({ id }) => id)
  for (const name of ['ann', 'bob']) await before.mail.add(name)
  const from = new Date().toISOString()
  const restore = await backUp()
  await before.once.admin.cancel({ id: unpaidId ?? '' }, ACT)
  await before.work()
  await before.order('lost', 'keyed')
  await before.order('by webhook', 'at-most-once')
  await before.work()

  await before.stop()
  const url = await restore()
  const chargeOf = (name: string) => charges.find((charge) => charge.name === name)?.id ?? ''
  const values: Record<string, string | undefined> = {
    $FROM: from,
    $TO: new Date().toISOString(),
    $ID: paidId,
    $OTHER_ID: unpaidId,
    '{"id":"ch_1"}': JSON.stringify({ id: chargeOf('paid') }),
    'statement.csv': join(cwd, 'statement.csv'),
    'differences.csv': join(cwd, 'differences.csv'),
  }
  const commands = await commandsOfPage()
  async function next(name: string, exitCode = 0): Promise<string> {
    const words = (commands.shift() ?? []).map((word) => values[word] ?? word)
    const lines: string[] = []
    const print = (line: string) => void lines.push(line)
    const io = { out: print, err: print, env: { DATABASE_URL: url }, cwd: process.cwd() }
    const code = await run(words, '0.0.0', { ...io, signal: new AbortController().signal })
    expect([words[0], code], lines.join('\n')).toEqual([name, exitCode])
    return lines.join('\n')
  }

  // Step 1.
  const skipped = databases.skips(1_000_000)
  if (hasRun) {
    const running = shop(databases, url, charges)
    onTestFinished(running.stop)
    await running.once.work()
    await expect.poll(() => running.once.admin.unfinished(), { timeout: 30_000 }).toHaveLength(4)
    const [{ loss } = {}] = (await running.once.admin.standstills()).findings ?? []
    Object.assign(values, { $FROM: loss?.from, $TO: loss?.to })
    expect(await next('restored')).toMatch(new RegExp(`puts no call in doubt.*${skipped}.*Done`, 's'))
    commands.splice(0, 2)
    await running.stop()
  } else {
    commands.shift()
    await next('migrate')
    expect(await next('restored')).toMatch(new RegExp(`3 unfinished: order.pay.*${skipped}.*Done`, 's'))
  }
  await databases.raiseCounters?.(url)

  // Step 2.
  await next('pause')
  const paused = shop(databases, url, charges)
  await paused.order('by webhook', 'at-most-once')
  await paused.work()
  await paused.stop()
  await databases.idle?.(url)
  expect(await next('restored')).toContain(`${hasRun ? 3 : 4} unfinished: order.pay`)
  await next('resume')

  // Step 3.
  const after = shop(databases, url, charges)
  onTestFinished(after.stop)
  await after.order('new', 'keyed')
  await after.work()
  expect(await next('list')).toContain(paidId)
  expect(await next('show')).toContain('may have run in the window')
  await next('resolve')
  await next('resolve')
  expect(await next('resolve')).toContain('--confirm 2')
  await next('resolve')
  const [byWebhook] = await after.once.admin.unfinished({ states: ['unknown'] })
  const proof = found({ id: chargeOf('by webhook') })
  await after.once.admin.resolve({ id: byWebhook?.id ?? '', effect: 'charge' }, proof, ACT)
  await after.database.makeJobsDue()
  await after.work()
  const names = ['by webhook', 'keyed', 'new', 'paid', 'unpaid']
  expect(await after.database.orders()).toEqual(names.map((name) => ({ name, charge: chargeOf(name) })))
  expect(charges.map(({ name }) => name).sort()).toEqual([...names, 'lost'].sort())

  expect(after.mails).toEqual([])
  expect(await after.once.admin.unfinished({ states: ['processing', 'unknown', 'parked'] })).toEqual([])

  // Step 4.
  const statement = ['id,amount,currency,created', ...charges.map(({ id, at }) => `${id},42.00,EUR,${at}`)]
  await writeFile(join(cwd, 'statement.csv'), statement.join('\n'))
  const report = await next('compare', 3)
  // The job of the repeated webhook has a row of lost work too, which is listed if the restore has taken a second.
  const listed = report
    .match(/^(unknown|twice|missing): .*/gm)
    ?.filter((line) => !line.includes(chargeOf('by webhook')))
  expect(listed, report).toEqual([expect.stringMatching(`^unknown: row .*: ${chargeOf('lost')} `)])
  expect(commands).toEqual([])
  expect(await after.once.admin.audit({ act: 'database.restored' })).toHaveLength(2)
}
