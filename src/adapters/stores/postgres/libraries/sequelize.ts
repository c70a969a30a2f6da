/**
 * Sequelize 6: its connection manager hands out connections, and gives each its type parsers and a time zone.
 *
 * @module
 */

import { hasMethod, memberOf } from '../../../../shared/unknown-values.ts'
import type { LibraryExpectations } from '../guarded/library-expectations.ts'
import type { PlainPool } from '../guarded/plain-pool.ts'
import { builtOnBluebird, ConnectionChooser, refuseOtherDatabase } from './choose-connection.ts'
import { startJoinCheck } from './join-check.ts'

interface Sequelize {
  readonly config: { readonly database?: string; readonly keepDefaultTimezone?: boolean }
  readonly options: { readonly timezone: string }
  query(text: string, options: object): Promise<unknown>
  transaction(work: () => Promise<void>): Promise<void>
  runHooks(name: string, ...args: unknown[]): Promise<void>
  readonly connectionManager: {
    readonly nameOidMap: { readonly text?: object }
    getTypeParser(...args: unknown[]): unknown
    getConnection(options?: object): Promise<object>
    releaseConnection(connection: object): void
    destroyConnection(connection: object): Promise<void>
  }
}

export function isSequelize(value: unknown): value is Sequelize {
  return hasMethod(value, 'connectionManager', 'getConnection') && memberOf(value, 'options', 'dialect') === 'postgres'
}

export function joinSequelize(sequelize: Sequelize, plain: PlainPool): void {
  if (hasMethod(sequelize, 'Sequelize', 'Promise')) throw builtOnBluebird('Sequelize 6')
  refuseOtherDatabase('Sequelize', sequelize.config, plain)
  const manager = sequelize.connectionManager
  const get = manager.getConnection.bind(manager)
  const release = manager.releaseConnection.bind(manager)
  const expectations = { types: { getTypeParser: manager.getTypeParser.bind(manager) }, setting: timeZoneOf(sequelize) }
  const chooser = new ConnectionChooser(plain, async () => {
    // Sequelize learns the server's version and the numbers of its types on its first own connection.
    if (manager.nameOidMap.text === undefined) release(await get())
    return expectations
  })
  manager.getConnection = async (options) => {
    const connection = await chooser.connect(() => get(options))
    if (!chooser.hasLent(connection)) return connection
    // Applications set the tenant or the role in these hooks, and only the manager's own pool runs them.
    try {
      await sequelize.runHooks('beforePoolAcquire', options ?? {})
      await sequelize.runHooks('afterPoolAcquire', connection, options ?? {})
    } catch (error) {
      connection.release()
      throw error
    }
    return connection
  }
  manager.releaseConnection = (connection) => (chooser.hasLent(connection) ? connection.release() : release(connection))
  startJoinCheck(
    'Sequelize',
    plain,
    () => sequelize.query('select 1', { transaction: null, retry: { max: 1 } }),
    () => sequelize.transaction(async () => {}),
  )
  // Early releases of version 6 lack this method.
  if (!hasMethod(manager, 'destroyConnection')) return
  const destroy = manager.destroyConnection.bind(manager)
  manager.destroyConnection = async (connection) =>
    chooser.hasLent(connection) ? connection.release(true) : await destroy(connection)
}

/** PostgreSQL reads a bare `+02:00` as POSIX does, west of Greenwich. */
function timeZoneOf({ config, options: { timezone } }: Sequelize): LibraryExpectations['setting'] {
  if (config.keepDefaultTimezone === true) return undefined
  return ['timezone', /^[+-]?\d/.test(timezone) ? `interval '${timezone}'` : timezone]
}
