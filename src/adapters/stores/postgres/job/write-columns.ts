/**
 * Write columns: the writes of many owners as the arrays of `job_write` (./owner-writes.functions.sql).
 *
 * @module
 */

import type { Lease } from '../../../../contracts/store/job/job-store.ts'
import { binaryArray, type PgArray } from '../connection/wire/array.ts'
import type { Statements } from './owner-writes.sql.ts'
import {
  type AnswerValues,
  type OutcomeValues,
  type ReleaseValues,
  type StepValues,
  stepsBefore,
} from './parameters.ts'

/** One write with those that it carries. */
export interface OwnerWrite {
  readonly lease: Lease
  readonly answer?: AnswerValues | undefined
  readonly step?: StepValues | undefined
  readonly outcome?: OutcomeValues | undefined
  readonly release?: ReleaseValues | undefined
}

export function writeColumns(writes: readonly OwnerWrite[]): Parameters<Statements['write']>[0] {
  const leases = partOf(writes, ({ lease }) => lease)
  const answers = partOf(writes, ({ answer }) => answer)
  const steps = partOf(writes, ({ step }) => step)
  const outcomes = partOf(writes, ({ outcome }) => outcome)
  const releases = partOf(writes, ({ release }) => release)
  const settled = writes.flatMap(({ lease }, at) => lease.carried?.settled?.map((name) => ({ name, of: at + 1 })) ?? [])
  return {
    id: leases.column('id', 'uuid'),
    token: leases.column('token', 'uuid'),
    fence: leases.column('fence'),
    after: orNull(writes.map(({ lease }) => stepsBefore(lease))),
    unlessPaused: orNull([...new Set(steps.rows.map(({ unlessPaused }) => unlessPaused))]),

    answerOf: answers.places,
    answerName: answers.column('name', 'text'),
    answerState: answers.column('state'),
    answerResult: answers.column('result', 'text'),
    answerVersion: answers.column('resultVersion'),
    attempt: answers.column('attempt'),
    answerIdHash: answers.column('idHash'),
    overProofOf: answers.column('overProofOf', 'text'),
    answerEvidence: answers.column('evidence', 'text'),

    stepOf: steps.places,
    name: steps.column('name', 'text'),
    position: steps.column('position'),
    type: steps.column('type'),
    stepState: steps.column('state'),
    resultVersion: steps.column('resultVersion'),
    result: steps.column('result', 'text'),
    delivery: steps.column('delivery', 'text'),
    request: steps.column('request', 'text'),
    requestHash: steps.column('requestHash', 'text'),
    providerKey: steps.column('providerKey', 'text'),
    evidence: steps.column('evidence', 'text'),
    facts: steps.column('facts', 'text'),
    verdict: steps.column('verdict', 'text'),
    referenceHash: steps.column('referenceHash'),
    idHash: steps.column('idHash'),

    settledOf: orNull(settled.map(({ of }) => of)),
    settledName: orNull(settled.map(({ name }) => name)),

    outcomeOf: outcomes.places,
    outcomeState: outcomes.column('state'),
    outcomeVersion: outcomes.column('outcomeVersion'),
    outcome: outcomes.column('outcome', 'text'),
    retentionMs: outcomes.column('retentionMs'),
    response: outcomes.column('response', 'bytea'),
    responseMs: outcomes.column('responseMs'),

    releaseOf: releases.places,
    releaseState: releases.column('state'),
    dueInMs: releases.column('dueInMs'),
    failures: releases.column('failures'),
    counted: releases.column('counted'),
    excused: releases.column('excused'),
    waitedMs: releases.column('waitedMs'),
    reason: releases.column('reason', 'text'),
    detail: releases.column('detail', 'text'),
    event: releases.column('event'),
    waitsFor: releases.column('waitsFor', 'text'),
    repeats: releases.column('repeats'),
    compensates: releases.column('compensates'),
  }
}

function partOf<Row>(writes: readonly OwnerWrite[], rowOf: (write: OwnerWrite) => Row | undefined) {
  const rows: Row[] = []
  const places: number[] = []
  for (const [at, write] of writes.entries()) {
    const row = rowOf(write)
    if (row === undefined) continue
    rows.push(row)
    places.push(at + 1)
  }
  /** @param type - Sends the array in binary form, which the server reads faster. */
  const column = (name: keyof Row, type?: PgArray['type']) => {
    const values = rows.length === 0 ? null : orNull(rows.map((row) => row[name]))
    return values === null || type === undefined ? values : binaryArray(type, values)
  }
  return { rows, places: orNull(places), column }
}

/** Each element of a null array is null. */
function orNull<Value>(values: readonly Value[]): readonly Value[] | null {
  return values.every((value) => value === null) ? null : values
}
