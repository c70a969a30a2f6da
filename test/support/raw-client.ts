import type pg from 'pg'

/**
 * Gives the driver's client that `pool` has lent out last. Statements on it pass by the checks of `tx`, as those of a driver's
 * extension could.
 */
export function rawClients(pool: pg.Pool): () => pg.PoolClient {
  let last: pg.PoolClient | undefined
  pool.on('acquire', (client) => {
    last = client
  })
  return () => {
    if (last === undefined) throw new Error('the pool has lent no client')
    return last
  }
}
