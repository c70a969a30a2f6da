/**
 * Own statements: what we send on the connection of a work beside it, and answers that are waited for with a bound.
 *
 * @module
 */

import type { PgClient, PgResult, PgStatement } from '../handle.ts'
import { owned } from '../own-types.ts'
import { type BatchEnd, type BatchPort, batchPort, sendBatch } from './batch.ts'
import { inlined } from './inline.ts'

export interface OwnSettings {
  /** Named (prepared) statements; false behind a pooler in transaction mode that does not know them. */
  readonly prepare: boolean
  /** Longest wait for the answer to our last trip, milliseconds. */
  readonly answerTimeoutMs: number
}

/** An answer as a value; `late`: there was none in time. */
export type Answer<T> =
  | { readonly kind: 'done'; readonly value: T }
  | { readonly kind: 'failed'; readonly error: unknown }
  | { readonly kind: 'late' }

export class OwnStatements {
  /** How batches are written; null for a client that takes none. */
  readonly port: BatchPort | null
  /** Whether the client sends before earlier statements are answered. */
  readonly pipelined: boolean
  readonly settings: OwnSettings
  readonly #client: PgClient

  constructor(client: PgClient, settings: OwnSettings) {
    this.#client = client
    this.settings = settings
    this.port = batchPort(client)
    this.pipelined = this.port !== null && 'pipeline' in client && client.pipeline === true
  }

  /** Sends one by itself; its answer is not bounded. */
  one(statement: PgStatement): Promise<PgResult> {
    const { name, text, values } = statement
    const unnamed = values === undefined ? { text } : { text, values }
    return this.#client.query(owned(this.settings.prepare || name === undefined ? statement : unnamed))
  }

  /** Sends them in one message. `end` is told once; error null = all were answered. Never throws. */
  send(statements: readonly PgStatement[], end: BatchEnd): void {
    try {
      if (this.port !== null) {
        sendBatch(this.#client, this.port, statements, this.settings.prepare, end)
        return
      }
      // Several statements in one string: the driver answers with a list of results.
      this.#client.query({ text: statements.map(inlined).join('; ') }).then(
        (results) => end(null, asList(results)),
        (error: unknown) => end(error as Error, []),
      )
    } catch (error) {
      end(error as Error, [])
    }
  }

  /** Sends them in one message and waits for the answer no longer than is allowed. */
  answer(statements: readonly PgStatement[]): Promise<Answer<readonly PgResult[]>> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve({ kind: 'late' }), this.settings.answerTimeoutMs)
      this.send(statements, (error, results) => {
        clearTimeout(timer)
        resolve(error === null ? { kind: 'done', value: results } : { kind: 'failed', error })
      })
    })
  }

  /** Waits for an answer no longer than is allowed. */
  inTime<T>(promise: Promise<T>): Promise<Answer<T>> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve({ kind: 'late' }), this.settings.answerTimeoutMs)
      promise.then(
        (value) => {
          clearTimeout(timer)
          resolve({ kind: 'done', value })
        },
        (error: unknown) => {
          clearTimeout(timer)
          resolve({ kind: 'failed', error })
        },
      )
    })
  }
}

/** A simple-query string of several statements is answered with a list. */
function asList(result: PgResult | readonly PgResult[]): readonly PgResult[] {
  return Array.isArray(result) ? result : [result as PgResult]
}
