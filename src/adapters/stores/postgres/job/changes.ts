/**
 * Job changes on PostgreSQL. No lock is held while the process decides, so a paused process cannot block the job's owner.
 *
 * @module
 */

import type { ChangeJobs, Changes } from '../../../../contracts/store/job/job-changes.ts'
import type { View } from '../../../../contracts/store/job/job-view.ts'
import { SchemaLocks } from '../connection/advisory-locks.ts'
import type { PgClient, PgStatement } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { statements } from './changes.sql.ts'
import { CallersTransactions, OUTSIDE } from './in-transaction.ts'

/** A job that changes this often between our read and our write is `busy`. */
const READS_MAX = 10

export function jobChanges<C extends PgClient>(runner: StatementRunner<C>, settings: PostgresSettings): ChangeJobs<C> {
  const sql = statements(settings.schema)
  const locks = new SchemaLocks(settings.schema)
  const transactions = new CallersTransactions(settings)
  return async ({ doing, savepointToken, ...asked }, decide, tx) => {
    const caller = tx && (await transactions.enter(tx, doing, savepointToken))
    const read = async (statement: PgStatement) => String((await runner.ask(statement, doing)).rows[0]?.['answer'])
    const write = (statement: PgStatement) => runner.act(statement, doing)
    const given = { query: JSON.stringify(asked, withoutFalse), ...(caller?.point ?? OUTSIDE) }
    for (let reads = 0; reads < READS_MAX; reads++) {
      const text = await (caller?.ask ?? read)(sql.view({ ...given, addsSignal: asked.signalsMax !== undefined }))
      const view = JSON.parse(text) as View & { readonly seen: string }
      const { answer, ...changes } = decide(view)
      if (Object.values(changes).every((list) => !list?.length)) return answer
      const keyId = keyOfNewRun(changes)
      const locked = { ids: view.jobs.map(({ id }) => id), keyLock: keyId === undefined ? null : locks.keyOf(keyId) }
      const statement = sql.change({ ...given, ...locked, seen: view.seen, changes: writesAsJson(changes) })
      const written = await (caller?.ask ?? write)(statement)
      if (written !== 'changed') return written === 'stored' ? answer : 'busy'
    }
    return 'busy'
  }
}

/** The form that ./changes.functions.sql takes. */
export function writesAsJson(writes: object): string {
  return JSON.stringify(writes, (name, value: unknown) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return withoutFalse(name, value)
    // Here, because the `toJSON` of a Buffer runs before a replacer sees it.
    const text = (member: unknown) => (member instanceof Uint8Array ? Buffer.from(member).toString('base64') : member)
    return Object.fromEntries(Object.entries(value).map(([key, member]) => [snakeCase(key), text(member)]))
  })
}

/** `jsonb` also refuses half of a surrogate pair, which the driver would replace in a text. */
function withoutFalse(_name: string, value: unknown): unknown {
  if (typeof value === 'string') return value.toWellFormed()
  return value === false ? undefined : value
}

function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}

/** Its lock keeps a start with `latest` out. */
function keyOfNewRun({ jobs = [] }: Changes): string | undefined {
  return jobs.flatMap(({ writes }) => writes).find((write) => write.do === 'startRun')?.keyId
}
