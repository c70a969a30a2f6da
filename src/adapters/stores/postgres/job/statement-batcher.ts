/**
 * Statement batcher: concurrent callers share one statement, which is halved if PostgreSQL refuses one of its rows.
 *
 * @module
 */

import { Batcher, type BatcherOptions } from '../../../../shared/batcher.ts'
import { classify, sqlState } from '../connection/classify.ts'

export class StatementBatcher<T, A> extends Batcher<T, A> {
  constructor(options: BatcherOptions<T, A>) {
    super({ ...options, isOfOneRow })
  }
}

/** A value that the server or the encoder refuses, or a conflict of one row: the rest may pass without it. */
function isOfOneRow(error: unknown): boolean {
  if (error instanceof TypeError) return true
  return sqlState(error) !== undefined && ['other', 'retry', 'conflict'].includes(classify(error))
}
