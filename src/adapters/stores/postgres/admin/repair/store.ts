/**
 * Repairs on PostgreSQL. Each act is one statement, so a paused operator holds no lock.
 *
 * @module
 */

import {
  type Box,
  type Futility,
  type OperationResolving,
  type RedriveAnswer,
  type RepairStore,
  UNDO_MS,
  type UndoAnswer,
  type UndoableAct,
} from '../../../../../contracts/store/admin/repair.ts'
import type { Act, PartAct, VersionedAct } from '../../../../../contracts/store/admin-act.ts'
import type { ResolveAnswer } from '../../../../../contracts/store/job/job-store.ts'
import type { NewRecord } from '../../../../../contracts/store/operation/operation-store.ts'
import type { PurgeBatch, Purged } from '../../../../../contracts/store/purge.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { unlessBusy } from '../../connection/lock-timeout.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { PostgresRetention } from '../../retention/batch.ts'
import { type Statements, statements } from './repair.sql.ts'

export class PostgresRepairs<C extends PgClient> implements RepairStore {
  readonly #runner: StatementRunner<C>
  readonly #retention: PostgresRetention<C>
  readonly #sql: Statements

  constructor(connections: Connections<C>, settings: PostgresSettings) {
    this.#runner = new StatementRunner(connections, settings)
    this.#retention = new PostgresRetention(connections, settings)
    this.#sql = statements(settings.schema)
  }

  async resolveOperation(record: NewRecord, options: OperationResolving): Promise<ResolveAnswer> {
    const statement = this.#sql.resolve({
      ...record,
      ...options,
      notApplied: record.notApplied === true,
      ifVersion: options.ifVersion ?? null,
    })
    return (await this.#act('resolve', record.id, statement)) as ResolveAnswer
  }

  async redrive(id: string, { actor, reason, ifVersion }: VersionedAct): Promise<RedriveAnswer> {
    const statement = this.#sql.redrive({ id, actor, reason, ifVersion: ifVersion ?? null })
    return (await this.#act('redrive', id, statement)) as RedriveAnswer
  }

  async #act(verb: 'resolve' | 'redrive', id: string, statement: PgStatement): Promise<string> {
    const doing = `${verb === 'resolve' ? 'resolving' : 'redriving'} an operation`
    const result = await unlessBusy(this.#runner.change(statement, doing))
    if (result === 'busy') return result
    const { answer, fence, error } = result.rows[0] as { answer: string; fence: string; error: string | null }
    if (error !== null) {
      const hasActed = answer === 'resolved' || answer === 'redriven'
      const restore = this.#sql.restoreError({ id, fence, error, hasActed, act: `operation.${verb}` })
      // The act has committed, so its answer must not be lost over a text that is only shown.
      await this.#runner.change(restore, doing).catch(() => {})
    }
    return answer
  }

  async futile(box: Box, ids: readonly string[]): Promise<ReadonlyMap<string, Futility>> {
    const statement = box === 'outbox' ? this.#sql.futileOutbox({ ids }) : this.#sql.futileInbox({ ids })
    const { rows } = await this.#runner.ask(statement, 'checking messages before a redrive')
    return new Map(rows.map((row) => [String(row['id']), row['answer'] as Futility]))
  }

  async undo(act: UndoableAct, subject: string, by?: PartAct): Promise<UndoAnswer> {
    const values = { act, subject, withinMs: UNDO_MS, actor: by?.actor ?? null, reason: by?.reason ?? null }
    const statement = this.#sql.undo({ ...values, id: by?.seen?.id ?? null, ifVersion: by?.seen?.version ?? null })
    return (await this.#runner.act(statement, 'undoing an act')) as UndoAnswer
  }

  async provisional(id: string): Promise<Pick<NewRecord, 'scope' | 'state'> | undefined> {
    const { rows } = await this.#runner.ask(this.#sql.provisional({ id }), 'looking at an operation')
    return rows[0] as Pick<NewRecord, 'scope' | 'state'> | undefined
  }

  async erase(box: Box, ids: readonly string[], { actor, reason }: Act): Promise<readonly string[]> {
    const { rows } = await this.#runner.change(
      this.#sql.erase({ box, ids, actor, reason }),
      'erasing discarded messages',
    )
    return rows.map((row) => String(row['id']))
  }

  purge(batch: PurgeBatch): Promise<Purged> {
    return this.#retention.purge('undo', batch)
  }
}
