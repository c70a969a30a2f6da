/** A job that a provider has refused is listed, and runs again at most once. The cases hold on every store. */
import { expect, test } from 'vitest'
import { acceptedScopePart } from '../../../src/domain/job/naming/accepted-by-route.ts'
import { found } from '../../../src/index.ts'
import { ACT, down, Gate } from '../../domain/job/cancel/cancel.cases.ts'
import type { Desk } from './desk.ts'

const REJECTED = { state: 'rejected', rejection: { effect: 'charge', status: 400 } }
const LATEST = { whenExists: 'latest' } as const

export function rerunCases(open: () => Desk): void {
  test('a refused job is listed with its payload, runs again under new keys, and keeps its outcome', async () => {
    const desk = open()
    const [kind, { admin }] = [await desk.refused(), desk.once]
    const { standstills } = await admin.standstills({ of: 'operations', limit: 1_000, stillMs: 0 })
    const group = standstills.find(({ name }) => name === desk.kind)
    expect(group).toMatchObject({ state: 'refused', count: 1, first: { id: desk.id, effect: 'charge' } })
    expect((await admin.show({ id: desk.id }, { data: true }))?.payload).toContain(desk.name.key)
    expect([await admin.redrive(desk.name, { ...ACT, dryRun: true }), await desk.listed()]).toEqual([
      'redriven',
      ['unread'],
    ])
    expect(await desk.redrive(kind)).toMatch(/^redriven: The customer may have paid/)
    expect([desk.done, await desk.listed(), await kind.run(desk.job)]).toMatchObject([['charge'], [], REJECTED])
  })

  test('redrives at the same time start one run', async () => {
    const desk = open()
    const kind = await desk.refused()
    const notices: string[] = []
    const act = { ...ACT, onNotice: ({ message }: { message: string }) => void notices.push(message) }
    const answers = await Promise.all([1, 2, 3].map(() => desk.once.admin.redrive({ id: desk.id }, act)))
    await desk.redrive(kind)
    expect([answers.filter((answer) => answer === 'redriven').length, desk.done]).toEqual([1, ['charge']])
    expect(notices).toContainEqual(expect.stringContaining('paid'))
  })

  test('a refusal that the caller of run has received is not listed', async () => {
    const desk = open()
    expect([await desk.define((op) => desk.call(op)).run(desk.job), await desk.listed()]).toMatchObject([REJECTED, []])
  })

  test.each(['cancel', 'accountFor', 'accountForAll'] as const)('%s closes the entry for good', async (act) => {
    const desk = open()
    const [kind, { admin }] = [await desk.refused(), desk.once]
    if (act === 'cancel') await desk.once.transaction({ ...desk.job, scope: 'undo' }, () => kind.cancel(desk.name))
    if (act === 'accountFor') expect(await admin.accountFor({ id: desk.id }, ACT)).toBe('accounted')
    if (act === 'accountForAll') expect((await admin.accountForAll({ refused: desk.kind }, ACT)).done).toBe(1)
    expect([await desk.listed(), await desk.redrive(kind), desk.done]).toEqual([
      [],
      expect.stringMatching(/^notFound/),
      [],
    ])
  })

  test.each(['key', 'id'])('a cancel by the first %s reaches the new run', async (by) => {
    const desk = open()
    const [kind, { admin }] = [await desk.refused(), desk.once]
    await admin.redrive(desk.name, ACT)
    expect(await admin.cancel(by === 'id' ? { id: desk.id } : desk.name, ACT)).toBe('cancelled')
    await desk.work(kind)
    expect(desk.done).toEqual([])
  })

  test('a newer run takes the place of a refused one', async () => {
    const desk = open()
    const kind = await desk.refused()
    await kind.start(desk.job, LATEST)
    expect(await desk.listed()).toEqual([])
    await desk.redrive(kind)
    expect(desk.done).toEqual(['charge'])
  })

  test('a job that is refused while a newer run waits is not listed', async () => {
    const [desk, gate] = [open(), new Gate()]
    const kind = desk.define((op) => gate.pass().then(() => desk.call(op)))
    await kind.start(desk.job, LATEST)
    const working = desk.work(kind)
    await gate.reached
    await kind.start(desk.job, { ...LATEST, delayMs: 3_600_000 })
    gate.open()
    await working
    expect([desk.refusedKeys.length, await desk.listed()]).toEqual([1, []])
  })

  test.each([
    ['stays', false, undefined, 'half-done', ['voucher']],
    ['is compensated', true, undefined, 'unread', ['voucher', 'return', 'voucher', 'charge']],
    ['is compensated, but has spent a key of the application', true, 'v-1', 'half-done', ['voucher', 'return']],
  ])('an earlier step that %s decides whether the job runs again', async (_how, isUndone, key, state, done) => {
    const desk = open()
    const kind = await desk.refused(async (op) => {
      await desk.call(op, 'voucher', { key, mayStay: !isUndone })
      if (isUndone) op.onRejected('return', () => desk.call(op, 'return'))
      await desk.call(op)
    })
    expect(await desk.listed()).toEqual([state])
    await desk.redrive(kind)
    expect(desk.done).toEqual(done)
  })

  test.each([
    ['redrive', ['unread']],
    ['cancel', []],
  ] as const)('a compensation that ends after a %s leaves the entries %j', async (act, listed) => {
    const desk = open()
    const kind = await desk.refused(
      async (op) => {
        await desk.call(op, 'voucher')
        op.onRejected('return', () => (desk.refuses.length > 0 ? down() : desk.call(op, 'return')))
        await desk.call(op)
      },
      { failuresMax: 1 },
    )
    await (act === 'cancel' ? kind.cancel(desk.name) : desk.once.admin.redrive(desk.name, ACT))
    await desk.work(kind)
    expect(await desk.listed()).toEqual(listed)
  })

  test('a job whose refused call is proven to have taken effect does not run again', async () => {
    const desk = open()
    const kind = await desk.refused()
    await desk.once.admin.resolve({ providerKey: String(desk.refusedKeys[0]) }, found('ch_1'), ACT)
    expect([await desk.redrive(kind), desk.done]).toEqual([expect.stringContaining('would repeat'), []])
  })

  test('an erased job loses its payload, and stays listed', async () => {
    const desk = open()
    const [kind, { admin }] = [await desk.refused(), desk.once]
    await admin.erase(desk.name, ACT)
    expect((await admin.show({ id: desk.id }, { data: true }))?.payload).toBeUndefined()
    expect([await desk.redrive(kind), await desk.listed()]).toEqual([expect.stringContaining('is erased'), ['unread']])
  })

  test('a redrive of the kind skips jobs whose rejection a caller could read, until they are named', async () => {
    const desk = open()
    const kind = desk.define((op) => desk.call(op))
    for (const scope of ['shop', 'other', ['shop', acceptedScopePart(desk.kind, false)]])
      await kind.start({ ...desk.job, scope })
    await desk.work(kind)
    await kind.run(desk.job)
    desk.refuses = []
    expect(await desk.redriveAll(kind)).toMatchObject({ total: 3, done: 1, refused: { read: 2 } })
    await desk.redrive(kind)
    expect([desk.done.length, await desk.listed()]).toEqual([2, ['read']])
  })

  test('a run that is refused again is listed itself, and one reason redrives it once', async () => {
    const desk = open()
    const kind = await desk.refused()
    desk.refuses = ['charge']
    expect([await desk.redriveAll(kind), await desk.redriveAll(kind)]).toMatchObject([
      { done: 1 },
      { done: 0, redrivenBefore: 1 },
    ])
    desk.refuses = []
    await desk.redrive(kind)
    expect([desk.done, await desk.listed()]).toEqual([['charge'], []])
  })

  test('an expired job outlives the purge, and still runs again', async () => {
    const desk = open()
    const kind = await desk.refused(undefined, { retentionMs: 1 })
    await expect
      .poll(() => desk.once.admin.show({ id: desk.id }, { data: true }), { interval: 2 })
      .not.toHaveProperty('outcome')
    await desk.store.operations.purge({ graceMs: 0, limit: 100 })
    expect((await desk.once.admin.timeline({ id: desk.id })).next).toMatchObject([{ event: 'wasRefused' }])
    await desk.redrive(kind)
    expect(desk.done).toEqual(['charge'])
  })
}
