/** Changes to all our tables at once: move the clock, or empty them. */
import type { Pool } from 'pg'

/** A statement for each table that holds data of processes; `%s` is its name. All databases of a run have the same. */
async function statementsOf(pool: Pool, statement: string, columns = false): Promise<string> {
  const { rows } = await pool.query<{ text: string }>(
    `select string_agg(format($1, c.oid::regclass, columns), '; ') as text
     from pg_class as c cross join lateral (
       select string_agg(format('%1$I = %1$I - $1 * interval ''1 millisecond''', attname), ', ') as columns
       from pg_attribute where attrelid = c.oid and atttypid = 'timestamptz'::regtype) as instants
     where relnamespace = 'effectively_once'::regnamespace and relkind = 'r' and (columns is not null or not $2)
       and relname not in ('migration', 'secret', 'audit') and relname not like 'ledger%'`,
    [statement, columns],
  )
  return rows[0]?.text ?? ''
}

let updates: string | undefined
let deletes: string | undefined

/** Moves every stored instant `ms` into the past, as if so much time had passed. The ledger has dates of its own. */
export async function advance(pool: Pool, ms: number): Promise<void> {
  updates ??= await statementsOf(pool, 'update %s set %s', true)
  await pool.query(updates.replaceAll('$1', String(Math.round(ms))))
}

/** Keeps the rows of the migration, and the audit, which refuses changes. */
export async function empty(pool: Pool): Promise<void> {
  deletes ??= await statementsOf(pool, 'delete from %s')
  await pool.query(`${deletes}; insert into effectively_once.outbox_lane (lane) values (0)`)
}

/**
 * Ends the lease of an operation's owner with this fence, as if it had been silent for so long. An owner that stands still
 * in the middle of a step has locked its operation: then it keeps its lease.
 */
export async function endLease(pool: Pool, id: string, fence: number): Promise<void> {
  await pool.query(
    `update effectively_once.operation set lease_until = clock_timestamp(),
       due_at = case when due_at is not null then clock_timestamp() end
     where id = (select id from effectively_once.operation where id = $1 and fence = $2 for update skip locked)
       and lease_until > clock_timestamp()`,
    [id, fence],
  )
}
