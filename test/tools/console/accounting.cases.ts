/** The console accounts for many entries at once, and only for those that it has shown. */
import { randomUUID } from 'node:crypto'
import { expect, type TestContext, test } from 'vitest'
import { actReads, performers, runs } from '../../../tools/console/acts/index.ts'
import type { Bulk } from '../../../tools/console/protocol.ts'
import { Desk } from '../../admin/refused/desk.ts'
import { ACT } from '../../domain/job/cancel/cancel.cases.ts'
import { call, cancelAfter, listed, MONEY } from '../../domain/job/ending/left.cases.ts'

const DRY_RUN = { act: 'account', reason: 'refunded', dryRun: true } as const

export function accountingCases(open: (context: TestContext) => Promise<Desk>): void {
  async function scene(context: TestContext) {
    const desk = await open(context)
    const { admin } = desk.once
    const asking = { admin, person: { name: 'ann', role: 'operator' }, signal: new AbortController().signal } as const
    return { desk, admin, asking, bulk: (given: Bulk) => runs.bulk(asking, given, () => {}) }
  }

  test('accounting for an effect leaves other effects, and calls that are listed after its dry run', async (context) => {
    const { desk, admin, bulk } = await scene(context)
    const [taken, late] = [new Desk(desk.store), new Desk(desk.store)]
    for (const one of [desk, taken]) await cancelAfter(one, call('mail'), call('charge', MONEY))
    const { counted, command } = await bulk({ ...DRY_RUN, filter: { of: 'operations', effect: 'mail' } })
    expect(command).toContain('account --all --effect mail --limit 2 ')
    await admin.accountFor(taken.name, ACT)
    await cancelAfter(late, call('mail'))
    await expect(bulk({ ...counted, marks: undefined })).rejects.toThrow('needs its dry run')
    await expect(bulk({ ...counted, filter: { ...counted.filter, kind: 'other' } })).rejects.toThrow('kind')
    expect(await bulk(counted)).toMatchObject({ done: 1 })
    expect([await listed(desk), await listed(late)]).toEqual([['charge cancelled'], ['mail cancelled']])
  })

  test('accounting for a kind continues, and leaves jobs that are refused after its dry run', async (context) => {
    const { desk, bulk } = await scene(context)
    const kind = desk.define((op) => desk.call(op))
    const refuse = (key: string) => kind.start({ ...desk.job, key }).then(() => desk.work(kind))
    for (const key of ['a', 'b']) await refuse(key)
    const { counted, command } = await bulk({ ...DRY_RUN, filter: { of: 'operations', kind: desk.kind } })
    expect(command).toContain(`account --refused --kind ${desk.kind} --limit 2 `)
    await refuse('late')
    expect([await bulk({ ...counted, limit: 1 }), await bulk(counted)]).toMatchObject([{ done: 1 }, { done: 1 }])
    expect(await desk.listed()).toEqual(['unread'])
  })

  test('a timeline accounts for all its calls, unless one has returned since the preview', async (context) => {
    const { desk, admin, asking } = await scene(context)
    await cancelAfter(desk, call('voucher'), call('charge', MONEY))
    const { providerKey } = (await admin.unaccounted())[0] ?? expect.unreachable()
    await admin.accountFor({ providerKey }, ACT)
    const act = (await actReads.story(admin, { id: desk.id })).next[0]?.acts[0] ?? expect.unreachable()
    const { preview, act: perform } = performers()
    const send = (version: string | null) => perform(asking, { act, version, reason: 'refunded', ticket: randomUUID() })
    const early = await preview(asking, { act })
    await admin.undo({ account: { providerKey } }, ACT)
    expect(await send(early.version)).toMatchObject({ answer: 'changed' })
    const { version, undoing } = await preview(asking, { act })
    expect(undoing).toContain('each call can be undone')
    expect([(await send(version)).isDone, await listed(desk)]).toEqual([true, []])
  })
}
