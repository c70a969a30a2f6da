/**
 * Capture on PostgreSQL: the store contract over ./capture.sql.
 *
 * @module
 */

import type { CaptureState, CaptureStore, Slot } from '../../../../contracts/store/outbox/debezium-capture.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { toStoreError } from '../connection/errors.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import type { MoveChecks } from '../schema/move-check-types.ts'
import { type Statements, statements } from './capture.sql.ts'

const BATCH_MAX = 500
/** Kafka Connect confirms a position once a minute by default. Ten rounds take at least five. */
const STOPPED = { inactiveMs: 60_000, roundsMax: 10 }

export class PostgresCapture implements CaptureStore {
  readonly #runner: StatementRunner<PgClient>
  readonly #moves: MoveChecks
  readonly #settings: PostgresSettings
  readonly #sql: Statements

  constructor(runner: StatementRunner<PgClient>, moves: MoveChecks, settings: PostgresSettings) {
    this.#runner = runner
    this.#moves = moves
    this.#settings = settings
    this.#sql = statements(settings.schema)
  }

  async gap({ name, isOnStandby }: Slot): Promise<string | undefined> {
    const statement = this.#sql.gap({ slot: name ?? null, isOnStandby })
    const [found = {}] = (await this.#runner.ask(statement, "looking for Debezium's slot")).rows
    const sentences: Record<string, string> = {
      missing: `This database has no logical replication slot${name === undefined ? '' : ` "${name}"`}. Start the connector, or set outbox.slotOn if it reads a standby`,
      lost: `PostgreSQL has invalidated the replication slot "${String(found['slot'])}". Drop it, and set up its connector again`,
      unpublished: `No publication has the inserts of ${this.#settings.schema}.outbox. Add the table to the connector's publication`,
      unchecked:
        'This role cannot check that, so no message is kept: grant it SELECT on pg_replication_slots, pg_publication, pg_publication_rel and pg_publication_namespace',
    }
    return sentences[String(found['gap'])]
  }

  async insertKept({ name, isOnStandby }: Slot): Promise<number> {
    const doing = 'inserting the messages that were kept for Debezium'
    const isDeclared = name !== undefined || isOnStandby
    if ((await this.#runner.ask(this.#sql.firstKept({ isDeclared }), doing)).rows.length === 0) return 0
    await this.#moves.requireEnvironment()
    const moving = this.#moves.transaction(async (send) => {
      const { rows } = await send(
        this.#sql.insertKept({ slot: name ?? null, isOnStandby, isDeclared, limit: BATCH_MAX }),
      )
      await send(this.#sql.deleteInserted({ places: rows.map((row) => String(row['place'])) }))
      return rows.length
    })
    return await moving.catch((error: unknown) => {
      throw toStoreError(error, doing, this.#settings)
    })
  }

  async note({ name, isOnStandby }: Slot, hasAdded: boolean): Promise<void> {
    if (!isOnStandby) await this.#runner.ask(this.#sql.note({ slot: name ?? null, hasAdded }), "noting Debezium's slot")
  }

  async state(countMax: number): Promise<CaptureState> {
    const doing = 'reading the state of Debezium'
    const [kept = {}] = (await this.#runner.ask(this.#sql.kept({ countMax }), doing)).rows
    const slots = kept['has_slot'] === true ? (await this.#runner.ask(this.#sql.stopped(STOPPED), doing)).rows : []
    const count = Number(kept['count'])
    return {
      kept: count > 0 ? { count, oldestMs: Math.round(Number(kept['oldest_ms'])) } : undefined,
      stopped: slots.map((row) => ({ name: String(row['name']), stillMs: Math.round(Number(row['still_ms'])) })),
    }
  }
}
