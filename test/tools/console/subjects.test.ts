/** Each row, dialog and entry of Audit names its subject. */
import { describe, expect, type TestContext, test } from 'vitest'
import { markId } from '../../../src/domain/inbox/message/identity.ts'
import { markOf, quarantineOf, waitingOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { actReads, performers, runs } from '../../../tools/console/acts/index.ts'
import { FOR_VIEWERS } from '../../../tools/console/for-viewers.ts'
import type { Act } from '../../../tools/console/protocol.ts'
import { stateReads } from '../../../tools/console/reads/index.ts'
import { inMemory, onPostgres } from '../../support/scenes/list.ts'
import { ANN, idOf, troubledShop } from '../../support/scenes/subjects.ts'

const markAt = (consumer: string) =>
  markOf('a', { id: markId(consumer, '', 'm-1'), consumer, source: '', messageId: 'm-1' })

describe.each([
  ['memory', inMemory],
  ['PostgreSQL', onPostgres],
])('on %s', (_, open) => {
  async function scene(context: TestContext) {
    const { store } = await open(context)
    const shop = await troubledShop(store)
    const person = { name: 'ann', role: 'operator' } as const
    const asking = { admin: shop.admin, person, signal: new AbortController().signal }
    return { ...shop, store, preview: (act: Act) => performers().preview(asking, { act }) }
  }

  test('each dialog names its operation, call or message', async (context) => {
    const { admin, store, preview, hookId } = await scene(context)
    await store.inbox.quarantine([quarantineOf(markAt('mail'))])
    const { id: entry, topic } = (await admin.quarantined()).inbox[0] ?? expect.unreachable()
    const names = async (act: Act, subject: object) => expect.soft((await preview(act)).subject).toMatchObject(subject)
    await names({ act: 'redrive', id: idOf('delayed-1') }, { Kind: 'remind', Scope: 'acme', Key: 'delayed-1' })
    await names({ act: 'signal', id: idOf('waiting-1'), name: 'approval' }, { Key: 'waiting-1', Signal: 'approval' })
    await names({ act: 'cancel', id: idOf('parked-1') }, { Order: 'order-parked-1, 12.50 EUR' })
    await names({ act: 'resolve', id: idOf('unknown-1'), effect: 'charge' }, { Key: 'unknown-1', Call: 'charge' })
    await names({ act: 'redrive', id: hookId }, { 'Event type': 'refund.failed' })
    await names({ act: 'discardMessage', box: 'inbox', id: entry }, { Topic: topic, Consumer: 'mail', Message: 'm-1' })
    await admin.redrive({ id: idOf('parked-2') }, ANN)
    await names({ act: 'undo', of: { redrive: { id: idOf('parked-2') } } }, { Kind: 'ship', Key: 'parked-2' })
  })

  test('each row names its operation, and a viewer gets no amount or reference', async (context) => {
    const { admin } = await scene(context)
    const reads = stateReads()
    const filter = { of: 'operations', waiting: false } as const
    const unknown = await reads.items(admin, { filter: { ...filter, cause: 'unknown' } })
    expect(unknown.subjects[0]).toMatchObject({ kind: 'pay', key: 'unknown-1', openCall: 'charge' })
    const hooks = await reads.jobs(admin, { kind: 'webhook.stripe' })
    expect(hooks.subjects).toMatchObject([{ eventType: 'refund.failed' }])
    const [jobs, subject] = [
      await reads.jobs(admin, { state: 'parked' }),
      await reads.subject(admin, { id: idOf('parked-1') }),
    ]
    for (const answer of [jobs, subject]) expect(JSON.stringify(answer)).toContain('order-parked-1, 12.50 EUR')
    expect(JSON.stringify([FOR_VIEWERS.jobs(jobs), FOR_VIEWERS.subject(subject)])).not.toMatch(/order-|12\.50|1250/)
  })

  test('a dialog counts failed attempts as the timeline does', async (context) => {
    const { admin, preview, hookId: id } = await scene(context)
    expect((await admin.timeline({ id })).entries.filter(({ isFailure }) => isFailure)).toHaveLength(3)
    expect((await preview({ act: 'cancel', id })).evidence.join()).toContain('Failed attempts: 3.')
  })

  test('the dialog of a job that may have lost a final step says what to check', async (context) => {
    const { preview } = await scene(context)
    expect((await preview({ act: 'redrive', id: idOf('lost-1') })).evidence.join()).toContain(
      'look for it at the provider. If it is not there, a redrive compensates. If it is, correct your books',
    )
  })

  test('Finish asks about a kind that is not known, and not about one without a worker', async (context) => {
    const { admin, preview } = await scene(context)
    const id = idOf('half-1')
    const finish = (job: string) => preview({ act: 'finish', id, job, payload: '1' })
    expect(await finish('shpi')).toMatchObject({
      objections: [expect.stringMatching(/"shpi" is not known.*ship/)],
      override: 'isKindRight',
    })
    expect([(await finish('ship')).objections, (await finish('')).objections]).toEqual([[], []])
    let notice = ''
    const { answer } = await admin.finish(
      { id },
      { job: 'later', payload: 1 },
      { ...ANN, onNotice: ({ message }) => (notice = message) },
    )
    expect([answer, notice]).toEqual(['queued', expect.stringContaining('"later" is not known')])
  })

  test('lists and dialogs name the pause of a consumer, and of the kind that finishes', async (context) => {
    const { admin, store, preview } = await scene(context)
    await store.inbox.wait([waitingOf(markAt('listener:mail'))])
    await store.inbox.quarantine([quarantineOf(markAt('stock'))])
    for (const paused of [{ listener: 'mail' }, { consumer: 'stock' }, { kind: 'ship' }]) await admin.pause(paused, ANN)
    const { causes } = await stateReads().causes(admin, { of: 'inbox' })
    expect
      .soft(causes.flatMap(({ why }) => why?.text ?? []))
      .toEqual([expect.stringContaining('listener has been paused')])
    const id = (await admin.quarantined()).inbox[0]?.id ?? ''
    const acts: Act[] = [
      { act: 'redriveMessage', box: 'inbox', id },
      { act: 'finish', id: idOf('half-1'), job: 'ship', payload: '1' },
    ]
    for (const act of acts) expect.soft((await preview(act)).effect.join()).toContain('is paused')
  })
})

test('entries of Audit differ by their subjects, and a viewer gets no amount or reference', async (context) => {
  const { admin } = await troubledShop((await onPostgres(context)).store)
  for (const key of ['parked-1', 'parked-2']) await admin.redrive({ id: idOf(key) }, ANN)
  await admin.finish({ id: idOf('half-1') }, { job: 'ship', payload: 1 }, ANN)
  const page = await actReads.audit(admin, {})
  expect.soft(page.entries[0]?.text).toContain('gave the operation to a job of the kind ship.')
  expect(page.subjects.map(({ key }) => key)).toEqual(expect.arrayContaining(['parked-1', 'parked-2']))
  expect(JSON.stringify(page)).toContain('order-parked-2, 12.50 EUR')
  expect(JSON.stringify(FOR_VIEWERS.audit(page))).not.toMatch(/order-|12\.50/)
})

test('the dry run of a bulk act names its first operations', async (context) => {
  const { admin } = await troubledShop((await onPostgres(context)).store)
  const asking = { admin, person: { name: 'ann', role: 'operator' }, signal: new AbortController().signal } as const
  const dry = await runs.bulk(
    asking,
    { act: 'redrive', filter: { of: 'operations' }, reason: '', dryRun: true },
    () => {},
  )
  expect(dry.named?.subjects.map(({ key }) => key)).toContain('parked-3')
})
