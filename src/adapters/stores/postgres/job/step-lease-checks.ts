/**
 * The hooks of a job step and of a batch: the gate checks the lease; the seal checks it again and blocks a takeover until COMMIT.
 *
 * @module
 */

import type { BatchOutcome, Lease, NewStep } from '../../../../contracts/store/job/job-store.ts'
import type { Isolation } from '../../../../contracts/store/operation/operation-store.ts'
import type { StepVerdict } from '../../../../contracts/store/transaction/guarded-transaction.ts'
import { classify, sqlState, violatedConstraint } from '../connection/classify.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import type { PostgresHooks } from '../transaction/transaction.ts'
import { answerValues, columnsOf, stepValues } from './parameters.ts'
import type { Statements as StepStatements } from './steps.sql.ts'

/** The heartbeat renews the lease while the step works. At a higher level the seal would fail after every renewal. */
export const STEP_ISOLATION: Isolation = 'read committed'

const STEP_CONSTRAINT = 'step_pkey'
const LEASE_LOST = 'EO008'
const LOCK_TIMEOUT = '55P03'
const DOING = { ask: 'opening a step', commit: 'storing a step' }

export function stepHooks(
  lease: Lease,
  sql: StepStatements,
  { schema }: PostgresSettings,
): PostgresHooks<StepVerdict, NewStep> {
  return {
    doing: DOING,
    asksBeforeCommit: false,
    verdictOfRow: () => 'held',
    verdictOfError: fencedBy,
    record(step, transactionId) {
      const values = Object.assign(stepValues(lease, step), {
        transactionId: transactionId ?? null,
        links: step.links ?? null,
      })
      // `op.transaction` stores only usual steps, but the contract accepts any.
      const isUsual = step.type === 'transaction' && step.state === 'done' && step.effect === undefined
      const own = isUsual ? [sql.sealStep(values)] : [sql.seal(values), sql.storeStep(values)]
      if (lease.carried?.answer !== undefined) own.push(sql.sealAnswer(answerValues(lease, lease.carried.answer)))
      if (step.output !== undefined) own.push(sql.storeStep(stepValues(lease, step.output)))
      return own
    },
    endOfError(error) {
      const constraint = violatedConstraint(error, schema.replaceAll('"', ''))
      return classify(error) === 'conflict' && constraint === STEP_CONSTRAINT ? 'exists' : fencedBy(error)
    },
  }
}

export function batchHooks(
  retentionMs: number,
  sql: StepStatements,
): PostgresHooks<StepVerdict, readonly BatchOutcome[]> {
  return {
    doing: DOING,
    asksBeforeCommit: false,
    verdictOfRow: () => 'held',
    verdictOfError: fencedBy,
    record(outcomes, transactionId) {
      const { links, ...columns } = columnsOf(outcomes, ['token', 'outcomeVersion'])
      const seal = sql.sealBatch({ ...columns, retentionMs, transactionId: transactionId ?? null })
      return links === undefined ? [seal] : [seal, sql.linkBatch({ id: columns.id, links })]
    },
    // An open transaction has cancelled one of the jobs.
    endOfError: (error) => (sqlState(error) === LOCK_TIMEOUT ? 'fenced' : fencedBy(error)),
  }
}

function fencedBy(error: unknown): 'fenced' | undefined {
  return sqlState(error) === LEASE_LOST ? 'fenced' : undefined
}
