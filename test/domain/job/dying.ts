/**
 * A process dies, or is stopped beyond its lease, at one boundary of a leased operation: before a statement or a call
 * that it sends, or after sending it and before the answer is read. A worker of another process goes on. Afterwards the
 * provider's ledger matches the promise of the delivery, and everything has settled.
 */
import { randomUUID } from 'node:crypto'
import { expect } from 'vitest'
import { identify } from '../../../src/domain/operation/identity.ts'
import type { Delivery } from '../../../src/index.ts'
import type { DeathAt } from '../../support/crash/steps.ts'
import { eventually } from '../../support/eventually.ts'
import type { JobAnswer } from '../../support/processes/job.ts'
import { type Charge, defineCharge, SCOPE } from '../../support/scenes/charge.ts'
import type { JobSetup } from '../../support/scenes/jobs.ts'
import { endLease } from '../../support/tables.ts'
import { expectPromised, nameOf } from './boundaries.ts'
import { startJobChild, stateOf } from './child.ts'

/** Returns whether it died there: on a machine under load it may lose its lease before it gets there. */
export async function diesAt(setup: JobSetup, delivery: Delivery, at: DeathAt): Promise<boolean> {
  const charge: Charge = { reference: randomUUID(), delivery }
  const child = await startJobChild(setup, { KILL_AT: JSON.stringify(at) })
  const told = new Promise<undefined>((resolve) => child.send({ act: 'kind', charge }, () => resolve(undefined)))
  const gone = await Promise.race([child.gone, told])
  if (gone === undefined) await child.stop()
  else expect(gone, nameOf(at)).toMatchObject({ signal: 'SIGKILL' })
  await endLease(setup.admin, idOf(charge), 1)
  await expectPromised(setup, charge, nameOf(at))
  return gone !== undefined
}

/**
 * Longer than any stop here: a call that is stopped on its way leaves later than its owner's lease, and "not applied" is
 * believed only when it can have arrived.
 */
const SETTLE_MS = 12_000
/** A call that has left is at the provider by then: it is on this machine. */
const ARRIVED_MS = 500

/** Returns whether it was stopped there. */
export async function isReplacedAt(setup: JobSetup, delivery: Delivery, at: DeathAt): Promise<boolean> {
  const charge: Charge = { reference: randomUUID(), delivery, settleAfterMs: SETTLE_MS }
  const child = await startJobChild(setup, { STOP_AT: JSON.stringify(at) })
  const answers: JobAnswer[] = []
  child.send({ act: 'kind', charge }, (answer) => answers.push(answer))
  let stands = false
  await eventually(`it stands still ${nameOf(at)}`, async () => {
    stands = (await stateOf(child)) === 'T'
    return stands || answers.length > 0
  })
  // If the process stopped before its claim, this caller is the first to claim.
  const other = stands ? defineCharge(setup.once({ max: 1 }), setup.at) : undefined
  await eventually(`another has it ${nameOf(at)}`, async () => {
    await endLease(setup.admin, idOf(charge), 1)
    await other?.run({ scope: SCOPE, key: charge.reference, payload: charge }).catch(() => {})
    return await passedOn(setup, charge)
  })
  child.process.kill('SIGCONT')
  await eventually(`it has an answer ${nameOf(at)}`, () => answers.length > 0)
  const [late] = answers
  const codes = ['LEASE_LOST', 'OUTCOME_UNKNOWN', 'OPERATION_IN_PROGRESS', 'STORE_UNAVAILABLE', 'COMMIT_UNRESOLVED']
  if (late?.error !== undefined) expect(codes, nameOf(at)).toContain(late.error)
  // The late owner sends nothing more, so there is no need to wait for its call.
  await setup.admin.query(
    `update effectively_once.step set last_attempt_at = last_attempt_at - $2::int * interval '1 millisecond'
     where operation_id = $1`,
    [idOf(charge), SETTLE_MS - ARRIVED_MS],
  )
  await expectPromised(setup, charge, nameOf(at))
  await child.stop()
  return stands
}

const idOf = ({ reference }: Charge): string => identify(SCOPE, reference).id

/** Whether another owner has had the operation, or it needs none any more. */
async function passedOn(setup: JobSetup, charge: Charge): Promise<boolean> {
  const { rows } = await setup.admin.query(
    `select fence > 1 or state in ('succeeded', 'unknown') as passed from effectively_once.operation where id = $1`,
    [idOf(charge)],
  )
  return rows[0]?.passed === true
}
