/**
 * The retry budget. If most requests fail, retries only add load, so a retry costs tokens and an answer refunds them.
 * First attempts are always free.
 *
 * @module
 */

/** The reason for a retry. */
export type RetryCause = 'paced' | 'failure' | 'timeout'

export interface RetryBudget {
  /** Takes the price of one retry; false if the budget is used up. */
  take(cause: RetryCause): boolean
  /**
   * Call this after a response that is not a server failure. `paid` is the reason of the retry that led to it, if any.
   */
  refund(paid: RetryCause | undefined): void
}

export interface RetryBudgetOptions {
  /** Size of the budget. Default 500. */
  readonly tokens?: number | undefined
}

/** A retry that the server gave a time for is cheap; one after a time-out may add to work that still runs. */
const COST: Readonly<Record<RetryCause, number>> = { paced: 1, failure: 5, timeout: 10 }
const TOKENS = 500
const HOSTS_MAX = 100

/** Creates a budget for retries. Use one for all operations of the same server. */
export function retryBudget(options: RetryBudgetOptions = {}): RetryBudget {
  const most = options.tokens ?? TOKENS
  if (!Number.isFinite(most) || most < 0) throw new TypeError('retryBudget: tokens must be a number from 0')
  let left = most
  return {
    take(cause) {
      if (left < COST[cause]) return false
      left -= COST[cause]
      return true
    },
    refund(paid) {
      left = Math.min(most, left + (paid === undefined ? 1 : COST[paid]))
    },
  }
}

/** Set by the build. The client cannot import src/shared/process-wide.ts, but names its state in the same way. */
declare const VERSION: string | undefined
const BUDGETS = Symbol.for(`effectively-once ${typeof VERSION === 'string' ? VERSION : 'sources'} client budgets`)
const page: { [BUDGETS]?: Map<string, RetryBudget> } = globalThis as object

/** The budget of operations that were given none: one per host in this page or process, even if it loads this module twice. */
export function hostBudget(host: string): RetryBudget {
  const perHost = (page[BUDGETS] ??= new Map())
  let budget = perHost.get(host)
  if (budget === undefined) {
    const [oldest] = perHost.keys()
    if (perHost.size >= HOSTS_MAX && oldest !== undefined) perHost.delete(oldest)
    budget = retryBudget()
    perHost.set(host, budget)
  }
  return budget
}
