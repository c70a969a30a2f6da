/**
 * Route attempt: the intent of a request together with the stored name of its route.
 *
 * @module
 */

import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { newAttempt } from '../../domain/operation/operation.ts'
import { refuseNesting } from '../../domain/transaction/current-work.ts'
import { OnceError } from '../../shared/errors.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import { lentContext } from '../handler/attach-context.ts'
import type { Policy } from '../policy.ts'
import {
  asSetupError,
  fingerprintOfRequest,
  type Intent,
  operationOf,
  secretsOfRoute,
} from '../request/operation-identity.ts'
import { partitionOf } from '../request/store-partition.ts'
import { routesOf } from '../routes/in-process-registry.ts'
import type { References } from '../routes/operation-url-references.ts'

interface RouteAttempt {
  readonly attempt: Attempt
  readonly references: References
}

export function intentOf<Req>(
  engine: Engine<unknown>,
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  { tenant, key, body }: Pick<Intent, 'tenant' | 'key'> & { readonly body: RequestBody },
): Intent {
  const print = fingerprintOfRequest(policy, exchange, body, engine.secrets !== undefined)
  const fingerprint = { ...print, key, secrets: secretsOfRoute(engine, policy) }
  return { tenant, key, fingerprint, partition: partitionOf(policy, exchange, body) }
}

/** Asks the store only for the first requests of a route, and if the route has former names. */
export async function newRouteAttempt<Tx, Req>(
  engine: Engine<Tx>,
  policy: Policy<Req>,
  exchange: Exchange<Tx, Req>,
  { tenant, key, fingerprint, partition }: Intent,
): Promise<RouteAttempt> {
  refuseGuardInWork()
  const attemptUnder = (route: string | undefined): Attempt => {
    const scope = route === undefined ? tenant : [...tenant, route]
    try {
      return newAttempt({ scope, key, fingerprint, partition })
    } catch (error) {
      throw asSetupError(policy.where, error)
    }
  }
  const routes = routesOf(engine)
  const route =
    policy.uniqueWithin === 'tenant' ? undefined : await routes.nameOf(operationOf(policy, exchange), policy)
  const references = await routes.references()
  const attempt = attemptUnder(route?.name)
  // A guard with `mode: 'run'` has no transaction, so only its context shows it.
  const outer = lentContext(exchange.request)
  if (outer !== undefined && outer.operationRef === references.of(attempt.id)) throw guardedTwice()
  if (route === undefined || route.former.length === 0) return { attempt, references }
  const recorded = await firstRecorded(engine, [attempt, ...route.former.map(attemptUnder)])
  return { attempt: recorded ?? attempt, references }
}

/** Inside its own work a second guard would find the operation busy, and that answer would be stored. */
export function refuseGuardInWork(): void {
  try {
    refuseNesting()
  } catch {
    throw guardedTwice()
  }
}

function guardedTwice(): OnceError {
  return new OnceError('NESTED_OPERATION', 'This guard runs inside another guard or operation', {
    hint: 'If the route has two guards, for example its own and one of the application, remove one.',
  })
}

async function firstRecorded<Tx>({ store }: Engine<Tx>, attempts: readonly Attempt[]): Promise<Attempt | undefined> {
  const records = await Promise.all(attempts.map(({ id, partition }) => store.operations.lookup(id, partition)))
  return attempts.find((_, at) => records[at] !== undefined)
}
