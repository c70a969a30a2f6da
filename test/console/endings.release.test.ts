/** An operator settles in a browser what rejected operations have left. */
import { describe, expect, type TestContext, test } from 'vitest'
import { operatorConsole } from '../../tools/console/index.ts'
import { Desk } from '../admin/refused/desk.ts'
import { down } from '../domain/job/cancel/cancel.cases.ts'
import { call, cancelAfter, inOrder, listed, MONEY } from '../domain/job/ending/left.cases.ts'
import { listening } from '../support/http/console.ts'
import { onPostgres } from '../support/scenes/list.ts'
import { button, isInstalled, link, shows, visits } from './visit.ts'

async function mount(context: TestContext) {
  const { store } = await onPostgres(context)
  const [plain, secret] = [new Desk(store), new Desk(store, true)]
  const url = await listening(operatorConsole(secret.once, { authorize: () => ({ name: 'ann', role: 'operator' }) }))
  return { plain, secret, url }
}

describe.skipIf(!isInstalled)('the console', { timeout: 300_000 }, () => {
  const visit = visits()

  test('accounts for the calls of an effect, and for those of an encrypted order', async (context) => {
    const { plain, secret, url } = await mount(context)
    await cancelAfter(plain, call('mail'))
    await cancelAfter(secret, call('mail'), call('voucher'), call('charge', MONEY))
    const user = await visit(url)
    await shows(user.main, plain.name.key, `operation ${secret.id}`)
    await user.isAccessible()
    await button(user.main, 'Account for all…').click()
    await user.confirm('Try one')
    await user.confirm('Account for 1')
    await shows(user.main, 'Finished: 1 of 1')
    await link(user.main, 'charge').click()
    await button(user.main, 'Read data…').click()
    await user.confirm(/^Re/)
    await shows(user.dialog, secret.name.key)
    await user.close()
    await button(user.main, 'Account for it…').click()
    await shows(user.dialog, 'voucher took effect', 'charge took effect')
    await user.confirm('Account for it')
    await shows(user.dialog, 'Done')
    expect([await listed(plain), await listed(secret)]).toEqual([[], []])
  })

  test('distinguishes refused jobs, and accounts for those of a kind', async (context) => {
    const { plain: half, secret: read, url } = await mount(context)
    await (await read.refused()).run(read.job)
    await half.refused((op) => op.transaction('seat', () => 1).then(() => half.call(op)))
    const user = await visit(`${url}/#/timeline?id=${read.id}`)
    await button(user.main, 'Redrive…').click()
    await shows(user.dialog, 'A caller could read')
    await user.page.goto(`${url}/#/timeline?id=${half.id}`)
    await shows(user.main, 'half done, so it cannot run again', 'settle by hand what its compensation has not undone')
    expect(await button(user.main, 'Redrive…').count()).toBe(0)
    await user.go('Operations')
    await button(user.row(half.kind), 'Account for all…').click()
    await user.confirm('Account for 1')
    await link(user.main, 'See in Audit').click()
    await shows(user.main, 'ticket 7')
    expect([await half.listed(), await read.listed()]).toEqual([[], ['read']])
  })

  test('accepts the changed request of an operation that waits for its caller', async (context) => {
    const { secret, url } = await mount(context)
    await expect(secret.once.run(secret.job, inOrder(call('charge'), down))).rejects.toThrow()
    const retry = () => secret.once.run(secret.job, call('charge', { request: 'new' }))
    await expect(retry()).rejects.toMatchObject({ code: 'STEP_CHANGED' })
    const user = await visit(`${url}/#/timeline?id=${secret.id}`)
    await button(user.main, 'Accept…').click()
    await shows(user.dialog, 'even if its amounts differ', '--accept-changed')
    await user.confirm('Accept')
    await shows(user.dialog, 'Done')
    expect(await retry()).toMatchObject({ value: 'charge' })
  })

  test('names the call that an abort may still send', async (context) => {
    const { secret, url } = await mount(context)
    const kind = secret.define(call('charge', { call: () => new Response('', { status: 500 }) }))
    await expect(kind.run(secret.job)).rejects.toThrow()
    const user = await visit(`${url}/#/timeline?id=${secret.id}`)
    await button(user.main, 'Abort…').click()
    await shows(user.dialog, 'charge is in doubt, and may still be sent')
    await user.dialog.getByLabel('Do not repeat').check()
    await shows(user.dialog, 'charge is in doubt.', 'is not repeated')
  })
})
