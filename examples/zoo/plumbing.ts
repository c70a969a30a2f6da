/** Correct code that the zoo's handlers share: a pool and a transaction. */
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

export function poolOf(databaseUrl: string): pg.Pool {
  const pool = new pg.Pool({ connectionString: databaseUrl })
  // A connection that is cut fails its statements; it must not end the process as well.
  pool.on('error', () => {})
  pool.on('connect', (client) => client.on('error', () => {}))
  return pool
}

/** Runs `work` between BEGIN and COMMIT; an error ends the connection, and the transaction with it. */
export async function transaction<T>(pool: pg.Pool, work: (client: pg.PoolClient) => Promise<T>): Promise<T> {
  const client = await pool.connect()
  try {
    await client.query('begin')
    const result = await work(client)
    await client.query('commit')
    client.release()
    return result
  } catch (error) {
    client.release(true)
    throw error
  }
}

/** Creates the tables of effectively-once. */
export async function migrate(databaseUrl: string): Promise<void> {
  const pool = poolOf(databaseUrl)
  await createOnce({ store: postgres(pool) }).migrate()
  await pool.end()
}
