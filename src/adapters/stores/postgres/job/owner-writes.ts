/**
 * Owner writes: the steps, answers, outcomes and releases of one moment share a statement, whichever jobs they belong to.
 *
 * That statement skips a write that it cannot store at once. Plain statements then wait for the lock, and find the reason. A single
 * write that carries nothing takes its plain statement at once, which costs the server less.
 *
 * @module
 */

import type { LeftSteps } from '../../../../contracts/store/effect/uncompensated-steps.ts'
import type {
  CallAnswer,
  EffectAnswer,
  FencedAnswer,
  Lease,
  NewStep,
  Release,
  ReleaseAnswer,
} from '../../../../contracts/store/job/job-store.ts'
import type { NewRecord } from '../../../../contracts/store/operation/operation-store.ts'
import { afterCarried, type SingleWrites } from '../../../../domain/lease/carried-writes.ts'
import { alone } from '../../../../shared/batcher.ts'
import type { PgClient, PgResult } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import * as effects from './effects.sql.ts'
import * as leases from './leases.sql.ts'
import * as together from './owner-writes.sql.ts'
import { answerValues, outcomeValues, releaseValues, type StepValues, stepValues } from './parameters.ts'
import { effectAnswerOf, flagsOf, positionsOf } from './rows.ts'
import { StatementBatcher } from './statement-batcher.ts'
import * as steps from './steps.sql.ts'
import { type OwnerWrite, writeColumns } from './write-columns.ts'

type StepAnswer = FencedAnswer | 'exists'

interface Write extends OwnerWrite {
  /** Sends the plain statement of the write itself. */
  readonly plain: () => Promise<string>
}

const WRITTEN: Readonly<Record<string, StepAnswer>> = { s: 'stored', e: 'exists' }

export class OwnerWrites {
  readonly #runner: StatementRunner<PgClient>
  readonly #sql: effects.Statements & leases.Statements & steps.Statements & together.Statements
  readonly #single: SingleWrites
  readonly #batcher: StatementBatcher<Write, string> = new StatementBatcher<Write, string>({
    keyOf: ({ lease, answer, step, outcome, release }) =>
      outcome || release ? lease.id : `${lease.id} ${(step ?? answer)?.name}`,
    sizeOf: ({ answer, step, outcome }) =>
      (answer?.result?.length ?? 0) +
      (step?.result?.length ?? 0) +
      (step?.request?.length ?? 0) +
      (outcome?.outcome?.length ?? 0) +
      2 * (outcome?.response?.byteLength ?? 0),
    run: (writes) => this.#send(writes),
  })

  constructor(runner: StatementRunner<PgClient>, schema: string, left: Pick<LeftSteps<Lease>, 'judge'>) {
    this.#runner = runner
    this.#sql = {
      ...effects.statements(schema),
      ...leases.statements(schema),
      ...steps.statements(schema),
      ...together.statements(schema),
    }
    this.#single = {
      changeEffect: (lease, name, change) => this.#plainAnswer(lease, { name, change } as CallAnswer),
      writeStep: (lease, step) => this.#plainStep(stepValues(lease, step)),
      judge: (lease, verdicts) => left.judge(lease, verdicts),
    }
  }

  step(lease: Lease, given: NewStep): Promise<StepAnswer> {
    const step = stepValues(lease, given)
    const plain = () => this.#plainStep(step)
    if (given.lostWindow !== undefined) return this.afterCarried(lease, plain)
    return this.#add({ lease, answer: carriedAnswer(lease), step, plain })
  }

  answer(lease: Lease, answer: CallAnswer): Promise<EffectAnswer> {
    const { id, token, fence } = lease
    // An answer builds only on its intent.
    const plain = () => this.#plainAnswer(lease, answer)
    return this.#add({ lease: { id, token, fence }, answer: answerValues(lease, answer), plain })
  }

  complete(lease: Lease, record: NewRecord): Promise<FencedAnswer> {
    const outcome = outcomeValues(lease, record)
    const plain = async () =>
      answerOf(await this.#runner.write(this.#sql.complete1(outcome), 'completing an operation'))
    return this.#add({ lease, answer: carriedAnswer(lease), outcome, plain }) as Promise<FencedAnswer>
  }

  release(lease: Lease, given: Release): Promise<ReleaseAnswer> {
    const release = releaseValues(lease, given)
    const step = lease.carried?.step && stepValues(lease, lease.carried.step)
    const plain = async () => answerOf(await this.#runner.write(this.#sql.release(release), 'giving an operation back'))
    return this.#add({ lease, step, release, plain })
  }

  /** For a write that never shares a statement. */
  afterCarried<Answer>(lease: Lease, write: () => Promise<Answer>): Promise<Answer | 'fenced' | 'unresolved'> {
    return lease.carried === undefined ? write() : afterCarried(this.#single, lease, write)
  }

  #add<Answer extends string>(write: OwnerWrite & { readonly plain: () => Promise<Answer> }): Promise<Answer> {
    return this.#batcher.add(write) as Promise<Answer>
  }

  async #send(writes: readonly Write[]): Promise<readonly (string | Promise<string>)[]> {
    const [only] = writes
    if (only !== undefined && writes.length === 1 && only.lease.carried === undefined) return await alone(only.plain())
    const result = await this.#runner.write(this.#sql.write(writeColumns(writes)), 'storing steps and outcomes')
    if (result === 'unresolved') return writes.map(() => result)
    const done = positionsOf(result)
    return writes.map(({ lease, plain }, at) =>
      done.has(at + 1) ? 'stored' : done.has(-at - 1) ? 'due' : this.afterCarried(lease, plain),
    )
  }

  async #plainStep(step: StepValues): Promise<StepAnswer> {
    const result = await this.#runner.write(this.#sql.writeStep(step), 'storing a step')
    return result === 'unresolved' ? result : (WRITTEN[flagsOf(result)] ?? 'fenced')
  }

  async #plainAnswer(lease: Lease, answer: CallAnswer): Promise<EffectAnswer> {
    const statement = this.#sql.effectDecided(answerValues(lease, answer))
    return effectAnswerOf(lease, await this.#runner.write(statement, 'changing an effect'))
  }
}

function carriedAnswer(lease: Lease): OwnerWrite['answer'] {
  return lease.carried?.answer && answerValues(lease, lease.carried.answer)
}

function answerOf(result: PgResult | 'unresolved'): ReleaseAnswer {
  if (result === 'unresolved') return result
  const [row] = result.rows
  return row === undefined ? 'fenced' : row['answer'] === 'due' ? 'due' : 'stored'
}
