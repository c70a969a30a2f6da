import { expect, test } from 'vitest'
import { deliver } from '../../../src/adapters/runners/delivery/deliver.ts'
import { guarded } from '../../../src/adapters/runners/delivery/options.ts'
import { createOnce, found, type LiveOp } from '../../../src/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { Booking, isTaken } from '../../domain/job/step/failures.cases.ts'

interface Order {
  readonly order: string
}

const options = { scope: 'invoice', key: (job: Order) => job.order, mode: 'run' } as const
const facts = { own: [], nameOf: () => 'A job', dataOf: (job: Order) => job, leaseMaxMs: 60_000 }

test('R37, B21: a second job whose result was too large to be kept is done as well, and its work does not run again', async () => {
  const once = createOnce({ store: memory() })
  let runs = 0
  const handler = () => {
    runs += 1
    return { receipt: 'x'.repeat(300_000) }
  }
  const job = { order: 'o-1' }
  const first = await deliver(once, guarded('test', options, facts), handler, job, { waitMs: 0 })
  expect(first).toMatchObject({ kind: 'done', replayed: false, result: { receipt: expect.any(String) } })
  const second = await deliver(once, guarded('test', options, facts), handler, job, { waitMs: 0 })
  expect(second).toEqual({ kind: 'done', replayed: true, result: undefined })
  expect(runs).toBe(1)
})

test('I11, I12: a job with an unknown result comes back when it is worth asking, and completes once it is resolved', async () => {
  const once = createOnce({ store: memory() })
  let calls = 0
  const handler = async (op: LiveOp<MemoryTx>) => {
    const charge = await op.effect('charge', {
      request: null,
      delivery: 'at-most-once',
      call(): string {
        calls += 1
        throw new Error('socket hang up')
      },
    })
    return await op.transaction('book', () => `booked ${charge}`)
  }
  const job = { order: 'o-2' }
  const delivery = () => deliver(once, guarded('test', options, facts), handler, job, { waitMs: 0 })
  for (let times = 0; times < 3; times += 1) {
    expect(await delivery()).toMatchObject({ kind: 'again', retryAfterMs: 60_000, error: { code: 'OUTCOME_UNKNOWN' } })
  }
  const act = { actor: 'webhook', reason: 'charge.succeeded' }
  expect(await once.admin.resolve({ scope: 'invoice', key: 'o-2', effect: 'charge' }, found('ch_1'), act)).toBe(
    'resolved',
  )
  expect(await delivery()).toEqual({ kind: 'done', replayed: false, result: 'booked ch_1' })
  expect(calls).toBe(1)
})

/** The provider answers with each status in turn, and then accepts the call. */
function paying(direction: 'in' | 'out', statuses: number[], hasCleanUp = false) {
  const once = createOnce({ store: memory(), quiet: true })
  const poisons: string[] = []
  const onPoison = (_job: Order, { code }: { code: string }) => void poisons.push(code)
  const settings = guarded('test', { ...options, onPoison }, facts)
  async function handler(op: LiveOp<MemoryTx>) {
    try {
      return await op.effect('pay', {
        request: null,
        delivery: 'at-most-once',
        facts: { amount: 500, currency: 'EUR', direction },
        call() {
          const status = statuses.shift()
          if (status !== undefined) throw Object.assign(new Error('refused'), { status })
          return 'paid'
        },
      })
    } finally {
      if (hasCleanUp) await op.transaction('unlock', () => {})
    }
  }
  return { once, poisons, delivery: () => deliver(once, settings, handler, { order: 'o-4' }, { waitMs: 0 }) }
}

test.for([
  ['a wrong request', 'in', 400, false],
  ['a payout that gets a 402', 'out', 402, false],
  ['a refusal that passes a step in finally', 'out', 400, true],
] as const)('%s parks its job for a redrive, and reaches onPoison', async ([, direction, status, hasCleanUp]) => {
  const { once, poisons, delivery } = paying(direction, [status], hasCleanUp)
  expect([await delivery(), await delivery()]).toMatchObject([{ kind: 'poison' }, { kind: 'poison' }])
  expect(poisons).toEqual(['OPERATION_PARKED', 'OPERATION_PARKED'])
  expect(await once.admin.unfinished()).toMatchObject([{ key: 'o-4', state: 'parked' }])
  await once.admin.redrive({ scope: 'invoice', key: 'o-4' }, { actor: 'ann', reason: 'the request is corrected' })
  expect(await delivery()).toEqual({ kind: 'done', replayed: false, result: 'paid' })
})

test('a declined payment completes its job, also at a second delivery', async () => {
  const { once, poisons, delivery } = paying('in', [402])
  const declined = { kind: 'done', result: { rejected: { effect: 'pay', status: 402 } } }
  expect([await delivery(), await delivery()]).toMatchObject([declined, declined])
  expect([poisons, await once.admin.unfinished()]).toEqual([[], []])
})

test('R64, R16: a job that is enqueued again may differ in an ignored member, and its handler has a downstream key', async () => {
  const once = createOnce({ store: memory() })
  const settings = guarded('test', { ...options, mode: 'atomic', ignoreMembers: ['at'] }, facts)
  const send = (job: Order & { at: number; cents: number }) =>
    deliver(once, settings, (context) => context.downstreamKey('mail').length, job, { waitMs: 0 })
  expect(await send({ order: 'o-9', cents: 1, at: 1 })).toEqual({ kind: 'done', replayed: false, result: 36 })
  expect(await send({ order: 'o-9', cents: 1, at: 2 })).toEqual({ kind: 'done', replayed: true, result: 36 })
  expect(await send({ order: 'o-9', cents: 2, at: 2 })).toMatchObject({ kind: 'poison' })
})

test('I12: a job that has refunded after a failed step gets that failure again at its next delivery', async () => {
  const booking = new Booking(memory())
  const delivery = () =>
    deliver(booking.once, guarded('test', options, facts), booking.refunding(isTaken), { order: 'o-3' }, { waitMs: 0 })
  await expect(delivery()).rejects.toThrow('stands for a crash')
  booking.free()
  expect(await delivery()).toEqual({ kind: 'done', replayed: false, result: 'refunded' })
  expect(booking.done).toEqual(['refund'])
})
