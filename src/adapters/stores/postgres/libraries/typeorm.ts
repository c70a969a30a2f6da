/**
 * TypeORM: every query runner gets its connection from one of two methods of the driver.
 *
 * @module
 */

import { hasMethod, memberOf } from '../../../../shared/unknown-values.ts'
import type { PlainPool } from '../guarded/plain-pool.ts'
import { ConnectionChooser, refuseOtherDatabase } from './choose-connection.ts'
import { startJoinCheck } from './join-check.ts'

type Obtain = () => Promise<readonly [connection: object, release: (error?: Error) => void]>

interface DataSource {
  createQueryRunner(): { connect(): Promise<unknown>; release(): Promise<void> }
  readonly options: { readonly extra?: { readonly types?: object } }
  readonly driver: { readonly database?: string; obtainMasterConnection: Obtain; obtainSlaveConnection: Obtain }
}

export function isDataSource(value: unknown): value is DataSource {
  return hasMethod(value, 'driver', 'obtainMasterConnection') && memberOf(value, 'options', 'type') === 'postgres'
}

export function joinTypeOrm(source: DataSource, plain: PlainPool): void {
  const { driver, options } = source
  refuseOtherDatabase('TypeORM', { database: driver.database }, plain)
  const chooser = new ConnectionChooser(plain, () => ({ types: options.extra?.types }))
  // A replica would not show the writes of the work.
  for (const name of ['obtainMasterConnection', 'obtainSlaveConnection'] as const) {
    const own = driver[name].bind(driver)
    driver[name] = async () => {
      const obtained = await chooser.connect(own)
      return chooser.hasLent(obtained) ? [obtained, (error) => obtained.release(error)] : obtained
    }
  }
  startJoinCheck('TypeORM', plain, async () => {
    const runner = source.createQueryRunner()
    // Before `initialize()` a runner that bypasses the two methods fails, and that must count too.
    await runner.connect().then(
      () => runner.release(),
      () => {},
    )
  })
}
