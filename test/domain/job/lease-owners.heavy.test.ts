/** Leases between processes: races for one key, and workers that take up abandoned jobs. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { identify } from '../../../src/domain/operation/identity.ts'
import { eventually } from '../../support/eventually.ts'
import { type Charge, chargeAndBook, defineCharge, LEASE_MS, SCOPE } from '../../support/scenes/charge.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { endLease } from '../../support/tables.ts'
import { type JobChild, startJobChild } from './child.ts'

const ACT = { actor: 'ops@example.com', reason: 'the handler is mended' }
const BEFORE_CALL = JSON.stringify({ step: 'http.post', nth: 1 })

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

const chargeOf = (delivery: Charge['delivery'] = 'keyed'): Charge => ({ reference: randomUUID(), delivery })
const operationOf = (charge: Charge) => ({ scope: SCOPE, key: charge.reference, payload: charge })
const posts = ({ reference }: Charge) =>
  setup.provider.requests().filter((request) => request.method === 'POST' && request.reference === reference)
const isHeld = ({ reference }: Charge) =>
  setup.provider.waitFor(({ held }) => held.some((request) => request.reference === reference), { timeoutMs: 60_000 })

/** Operations that are not finished. */
async function unfinishedRows(): Promise<
  readonly { readonly state: string; readonly claims: number; readonly isLeased: boolean }[]
> {
  const { rows } = await setup.admin.query(
    `select state, claims, coalesce(lease_until > clock_timestamp(), false) as "isLeased"
     from effectively_once.operation where state in ('processing', 'unknown', 'parked') order by created_at`,
  )
  return rows
}

/** One effect, one booking, one message. */
async function expectOnce(charge: Charge): Promise<void> {
  expect(setup.provider.count(charge.reference)).toBe(1)
  expect(await setup.booked(charge.reference)).toHaveLength(1)
  expect(await setup.messages(charge.reference)).toBe(1)
}

describe('races', () => {
  test('SC50, B28: forty callers in two processes start one operation: one runs, all get its outcome', async () => {
    const children = await Promise.all([startJobChild(setup), startJobChild(setup)])
    for (const act of ['run', 'kind'] as const) {
      const charge = chargeOf()
      const answers = await Promise.all(
        children.flatMap((child) => Array.from({ length: 20 }, () => child.ask({ act, charge, waits: true }))),
      )
      expect(answers.filter(({ replayed }) => replayed === false)).toHaveLength(1)
      expect(answers.filter(({ replayed }) => replayed === true)).toHaveLength(39)
      expect(new Set(answers.map(({ value }) => JSON.stringify(value))).size).toBe(1)
      expect(posts(charge)).toHaveLength(1)
      await expectOnce(charge)
    }
    await Promise.all(children.map((child) => child.stop()))
  })

  test('SC3: of 32 contenders for the lease of a dead owner exactly one goes on', async () => {
    const charge = chargeOf()
    const dead = await startJobChild(setup, { KILL_AT: BEFORE_CALL })
    dead.send({ act: 'run', charge }, () => {})
    await dead.gone
    const contenders = Array.from({ length: 8 }, () => setup.once({ max: 2 }))
    let runs = 0
    await setup.advance(LEASE_MS)
    const answers = await Promise.allSettled(
      Array.from({ length: 32 }, (_, index) =>
        (contenders[index % contenders.length] ?? setup.once()).run(
          operationOf(charge),
          (op) => {
            runs += 1
            return chargeAndBook(op, setup.at, charge)
          },
          { leaseMs: 30_000 },
        ),
      ),
    )
    expect(runs).toBe(1)
    const outcomes = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []))
    expect(outcomes.filter(({ replayed }) => !replayed)).toHaveLength(1)
    for (const answer of answers) {
      if (answer.status === 'rejected') expect(answer.reason).toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    }
    await expectOnce(charge)
  })
})

describe('workers', () => {
  test('I12: a worker of another process continues the job of a killed owner, without a new call', async () => {
    const charge = chargeOf()
    const dead = await startJobChild(setup, { KILL_AT: BEFORE_CALL })
    expect(await dead.ask({ act: 'start', charge })).toMatchObject({ value: 'started' })
    dead.send({ act: 'work', charge }, () => {})
    expect(await dead.gone).toMatchObject({ signal: 'SIGKILL' })
    await endLease(setup.admin, identify(SCOPE, charge.reference).id, 1)
    const worker = await startJobChild(setup)
    worker.send({ act: 'work', charge }, () => {})
    await eventually('the work is done', async () => (await setup.booked(charge.reference)).length === 1)
    await expectOnce(charge)
    await worker.stop()
  })

  test('SC54, I15, I16: a job that kills its workers is parked after N claims, and goes on after an audited redrive only', async () => {
    const charge = chargeOf()
    const once = setup.once()
    const kind = defineCharge(once, setup.at)
    await kind.start(operationOf(charge))
    const claimsMax = 2
    for (let deaths = 0; deaths < claimsMax; deaths += 1) {
      const child = await startJobChild(setup)
      child.send({ act: 'deadly', charge, claimsMax }, () => {})
      expect(await child.gone).toMatchObject({ signal: 'SIGKILL' })
      await setup.advance(LEASE_MS)
    }
    const sound = await startJobChild(setup)
    sound.send({ act: 'deadly', charge, claimsMax }, () => {})
    let id = ''
    await eventually('it is parked', async () => {
      const [parked] = await once.admin.unfinished({ states: ['parked'] })
      id = parked?.id ?? ''
      return parked !== undefined
    })
    await sound.stop()
    await expect(kind.run(operationOf(charge))).rejects.toMatchObject({ code: 'OPERATION_PARKED' })
    expect((await once.admin.history({ id })).map(({ event }) => event)).toEqual(['takenOver', 'parked'])
    expect(posts(charge)).toHaveLength(0)

    expect(await once.admin.redrive({ id }, ACT)).toBe('redriven')
    const { rows } = await setup.admin.query('select actor, reason from effectively_once.audit where subject like $1', [
      `%${id}%`,
    ])
    expect(rows).toEqual([ACT])
    const worker = once.worker({ kinds: [kind], pollMs: 100 })
    await worker.start()
    await eventually('the work is done', async () => (await setup.booked(charge.reference)).length === 1)
    await worker.stop()
    await expectOnce(charge)
  })

  test('B32: a stopping worker gives back its unfinished job, which is due at once and costs no claim', async () => {
    const charge = chargeOf()
    setup.provider.fault({ kind: 'heldBefore', reference: charge.reference })
    const deployed: JobChild = await startJobChild(setup)
    await deployed.ask({ act: 'start', charge })
    deployed.send({ act: 'work', charge }, () => {})
    await isHeld(charge)
    deployed.process.kill('SIGTERM')
    expect(await deployed.gone).toMatchObject({ code: 0 })
    const [row] = (await unfinishedRows()).slice(-1)
    expect(row).toMatchObject({ state: expect.stringMatching(/processing|unknown/), claims: 0, isLeased: false })
    setup.provider.release({ reference: charge.reference })
    const next = await startJobChild(setup)
    next.send({ act: 'work', charge }, () => {})
    await eventually('the work is done', async () => (await setup.booked(charge.reference)).length === 1)
    await expectOnce(charge)
    await next.stop()
  })

  test('B34: a worker whose connections are ended again and again goes on with due jobs', async () => {
    const once = setup.once({ application_name: 'worker-of-b34' }, { answerTimeoutMs: 2_000 })
    const kind = defineCharge(once, setup.at)
    const worker = once.worker({ kinds: [kind], pollMs: 200 })
    await worker.start()
    const starter = setup.once()
    const elsewhere = defineCharge(starter, setup.at)
    for (let round = 0; round < 3; round += 1) {
      const charge = chargeOf()
      await setup.admin.query(`select pg_terminate_backend(pid) from pg_stat_activity where application_name = $1`, [
        'worker-of-b34',
      ])
      await elsewhere.start(operationOf(charge))
      await eventually('the work is done', async () => (await setup.booked(charge.reference)).length === 1)
      await expectOnce(charge)
    }
    expect(worker.health()).toMatchObject({ state: 'running' })
    await worker.stop()
  })
})
