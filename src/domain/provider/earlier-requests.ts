/**
 * Earlier requests: a client that retries or follows a redirect by itself reports only how its last request has ended. An earlier one
 * may have taken effect. Pure.
 *
 * @module
 */

import { memberOf } from '../../shared/unknown-values.ts'
import type { Classified } from './classify-answer.ts'
import { chainOf, textAt } from './error-members.ts'

export interface EarlierRequests {
  readonly isRetry: boolean
  readonly isRedirect: boolean
}

/** Where errors count the attempts, each with the number for a first one. */
const ATTEMPTS_AT: Readonly<Record<string, number>> = {
  // AWS, p-retry and Elasticsearch.
  '$metadata.attempts': 1,
  attemptNumber: 1,
  'meta.meta.attempts': 1,
  // superagent, got and Octokit.
  retries: 0,
  'request.retryCount': 0,
  'request.request.retryCount': 0,
  // Plug-ins and forks of axios.
  'config.axios-retry.retryCount': 0,
  'config.raxConfig.currentRetryAttempt': 0,
  'config.retryConfig.currentRetryAttempt': 0,
}
/** Stripe's SDK has the count only in its message. */
const RETRIED = /\bwas retried \d+ times/
/** Of axios and got. */
const REDIRECTS_AT: Readonly<Record<string, number>> = { 'request._redirectCount': 0, 'request.redirectUrls.length': 0 }

export function earlierRequestsIn(thrown: unknown): EarlierRequests {
  const chain = chainOf(thrown)
  const counts = (places: Readonly<Record<string, number>>) =>
    Object.entries(places).some(([path, first]) =>
      chain
        .map((error) => memberOf(error, ...path.split('.')))
        .some((count) => typeof count === 'number' && count > first),
    )
  const isWorded = chain.some((error) => RETRIED.test(textAt(error, 'message')))
  const isWrapped = memberOf(thrown, 'lastError') !== undefined
  return { isRetry: isWorded || isWrapped || counts(ATTEMPTS_AT), isRedirect: counts(REDIRECTS_AT) }
}

/** The target of a redirect answers for the whole call, so a redirect leaves doubt only without a response. */
export function afterEarlierRequests(last: Classified, { isRetry, isRedirect }: EarlierRequests): Classified {
  const didNothing = last.decides === 'attempt' && (last.kind === 'transient' || last.kind === 'refused')
  const isInDoubt = isRetry || (isRedirect && last.status === undefined)
  return didNothing && isInDoubt ? { ...last, kind: 'ambiguous', lastKind: last.kind } : last
}
