/**
 * Early releases of Kysely 0.28 do not record the end of a transaction, and send its late queries on a connection that may
 * be in another one. So that connection is watched for COMMIT and ROLLBACK.
 *
 * Nothing shows when such a transaction began. If it has ended before it is first seen here, it looks like its successor.
 *
 * @module
 */

import { reportChangedLibrary } from '../../../../shared/changed-library-warning.ts'

interface Connection {
  executeQuery(query: { readonly sql: string }, ...rest: unknown[]): unknown
}

export interface HasExecutor {
  getExecutor?(): { provideConnection(use: (connection: Connection) => void): Promise<void> }
}

const ended = new WeakMap<HasExecutor, boolean>()
const openOn = new WeakMap<Connection, HasExecutor[]>()

export function watchEnd(tx: HasExecutor): void {
  const executor = tx.getExecutor?.()
  // Later releases wrap this executor in one that refuses late queries.
  if (executor?.constructor.name !== 'DefaultQueryExecutor' || ended.has(tx)) return
  ended.set(tx, false)
  reportChangedLibrary(
    'This Kysely does not record the end of a transaction, so once.in on an ended one can join the next',
  )
  executor.provideConnection((connection) => void transactionsOn(connection).push(tx)).catch(() => {})
}

export function hasSeenEnd(tx: HasExecutor): boolean {
  return ended.get(tx) === true
}

function transactionsOn(connection: Connection): HasExecutor[] {
  const known = openOn.get(connection)
  if (known !== undefined) return known
  const open: HasExecutor[] = []
  const execute = connection.executeQuery.bind(connection)
  connection.executeQuery = (query, ...rest) => {
    // A transaction that was first seen on the idle connection must not join the next one either.
    if (/^(?:commit$|rollback$|begin$|start transaction)/.test(query.sql))
      for (const tx of open.splice(0)) ended.set(tx, true)
    return execute(query, ...rest)
  }
  openOn.set(connection, open)
  return open
}
