import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { rejected, type WorkableKind } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { columnsWith } from '../../../support/dump.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { empty } from '../../../support/tables.ts'
import {
  ACT,
  attempt,
  charge,
  compensationCases,
  crashFirst,
  type FullOp,
  named,
  SOLD_OUT,
} from './compensation.cases.ts'
import { Booking, SECRET } from './failures.cases.ts'

let setup: JobSetup
const onServer = (isEncrypted = false) => new Booking(postgres(setup.admin) as Store<unknown>, isEncrypted)

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

/** Its first refund is followed by a crash, and its later attempts would succeed. */
const soldOut = (b: Booking) => async (op: FullOp) => {
  await charge(b, op, crashFirst(op))
  return op.fence === 1n ? rejected(SOLD_OUT) : 'booked'
}

/** Ends backoffs, and lets a worker do all that is due. */
async function work({ once }: Booking, kind: WorkableKind<unknown>): Promise<void> {
  await setup.advance(60_000)
  const worker = once.worker({ kinds: [kind] })
  await worker.start()
  await worker.drain()
  await worker.stop()
}

describe('memory', () => compensationCases(() => new Booking(memory())))

describe('postgres', () => {
  beforeEach(() => empty(setup.admin))

  test.each([false, true])('a stored rejection is encrypted (%s) and erased like a result', async (isEncrypted) => {
    const b = onServer(isEncrypted)
    await attempt(b, soldOut(b))
    expect(await columnsWith(setup.admin, SECRET)).toEqual(isEncrypted ? [] : ['step.result'])
    expect(await attempt(b, soldOut(b))).toEqual(SOLD_OUT)
    expect(await b.once.admin.erase(named(b), ACT)).toMatchObject({ complete: true })
    expect(await columnsWith(setup.admin, SECRET)).toEqual([])
    expect((await b.once.admin.show(named(b), { data: true }))?.state).toBe('rejected')
  })

  test('an operation that crashes have parked is listed as compensating', async () => {
    const b = onServer()
    await attempt(b, soldOut(b))
    await setup.admin.query('update effectively_once.operation set claims = 10')
    expect(await attempt(b, soldOut(b))).toBe('OPERATION_PARKED')
    expect(await b.once.admin.unfinished()).toMatchObject([{ reason: 'compensating: claims' }])
  })

  test('a worker continues a compensation, and a newer job of `latest` does not end it', async () => {
    const b = onServer()
    const kind = b.once.define('book', {
      backoff: { minMs: 3_600_000 },
      handler: async (op, payload) => (payload === null ? await soldOut(b)(op) : b.done.push('newer')),
    })
    await kind.start(b.operation, { whenExists: 'latest' })
    await work(b, kind)
    await kind.start({ ...b.operation, payload: 1 }, { whenExists: 'latest' })
    await work(b, kind)
    await setup.advance(3_600_000)
    await work(b, kind)
    expect([await kind.run(b.operation), b.done]).toMatchObject([
      { rejection: SOLD_OUT },
      ['charge', 'refund', 'newer'],
    ])
  })

  describe.each([false, true])('a route, encrypted: %s', (isEncrypted) => {
    function route(b: Booking, crashes: boolean) {
      const handler = async (op: FullOp) => {
        await charge(b, op, crashes ? crashFirst(op) : undefined)
        if (op.fence > 1n) await b.seat(op)
        return Response.json({ fence: String(op.fence) }, { status: op.fence === 1n ? 409 : 201 })
      }
      const job = b.once.define('book', { handler })
      const finish = { job, payload: () => null }
      const options = { scope: () => 'acme', mode: 'run', operation: 'POST /seats', finish } as const
      const guarded = idempotency(b.once, options, (_request, { op }) => handler(op))
      const post = async () => {
        const init = { method: 'POST', headers: { 'idempotency-key': b.operation.key } }
        const response = await guarded(new Request('http://127.0.0.1/seats', init))
        return [response.status, await response.json()]
      }
      return { job, post }
    }

    test('compensates a 4xx before it responds', async () => {
      const b = onServer(isEncrypted)
      expect([await route(b, false).post(), b.done]).toEqual([
        [409, { fence: '1' }],
        ['charge', 'refund'],
      ])
    })

    test.each(['a retry', 'its job'])('withholds its 4xx until %s has ended the compensation', async (who) => {
      const b = onServer(isEncrypted)
      b.free()
      const { job, post } = route(b, true)
      expect([(await post())[0], JSON.stringify(b.warnings)]).toEqual([
        503,
        expect.stringContaining('its compensation has failed'),
      ])
      if (who === 'its job') await work(b, job)
      expect((await b.once.admin.unfinished({ states: ['processing'] })).length).toBe(who === 'its job' ? 0 : 1)
      expect([await post(), await post()]).toEqual(Array(2).fill([409, { fence: '1' }]))
      expect(b.done).toEqual(['charge', 'refund'])
    })
  })

  test('a finishing job compensates its own rejection', async () => {
    const b = onServer()
    await attempt(b, (op) => charge(b, op).then(crashFirst(op)))
    await b.once.admin.finish(named(b), { job: 'book', payload: null }, ACT)
    await work(b, b.once.define('book', { handler: (op) => charge(b, op).then(() => rejected(SOLD_OUT)) }))
    expect([await attempt(b, async () => 'booked'), b.done]).toEqual([SOLD_OUT, ['charge', 'refund']])
  })
})
