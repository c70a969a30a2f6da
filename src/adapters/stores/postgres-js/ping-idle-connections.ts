/**
 * Check of idle connections: after one has died, the others may be dead too, and each would cost a request.
 *
 * The driver does not list them. So all are taken at once, which keeps callers away from each until it has answered.
 *
 * @module
 */

import { withoutWork } from '../../../domain/transaction/current-work.ts'
import { handled } from '../../../shared/unawaited.ts'
import { healthOf } from '../postgres/connection/failover.ts'
import { Client, type Source } from './client.ts'

export function checkIdle(source: Source): void {
  for (let left = source.version.idleCount(source.sql); left > 0; left--) void handled(checkNext(source))
}

async function checkNext(source: Source): Promise<void> {
  const client = new Client(source, await withoutWork(() => source.version.take(source.sql)))
  client.release((await healthOf(client)) !== 'writes')
}
