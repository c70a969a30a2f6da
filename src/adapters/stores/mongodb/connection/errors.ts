/**
 * Errors of the store: turns a driver's error into the caller's. The text names the database, never a password or a value.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { ATLAS_ERROR, classify, codeOf, nameOf } from './classify.ts'

/** MongoDB stores documents of 16 MiB. The rest is left for our own fields and the command around them. */
export const CONTENT_BYTES_MAX: number = 16 * 1024 * 1024 - 64 * 1024

const GRANT =
  'Check the credentials, and grant the role readWrite on this database. Behind mongos, `migrate` also needs clusterManager.'

/** The error that a caller gets for one of our own calls: mapped to a code where one fits, else as it is. */
export function toOnceError(error: unknown, doing: string, database: string): unknown {
  switch (classify(error)) {
    case 'connection':
    case 'expired':
      return unavailable(`No answer from ${placeOf(database)} while ${doing}: ${nameOf(error)}`, error)
    case 'aborted':
      return unavailable(
        `${placeOf(database)} had rolled the transaction back before ${doing}. It does that after a fail-over, after ` +
          'transactionLifetimeLimitSeconds, after a silence of deadAfterMs, and after any failed call, even if the callback catches the error',
        error,
      )
    case 'conflict':
      return unavailable(`${placeOf(database)} could not continue ${doing} for the moment: ${nameOf(error)}`, error)
    case 'privilege':
      return new OnceError('SCHEMA_MISSING', `${placeOf(database)} refused the user while ${doing}: ${nameOf(error)}`, {
        cause: error,
        hint:
          codeOf(error) === ATLAS_ERROR
            ? `${GRANT} Atlas also gives this code for a limit of its tier; see the cause.`
            : GRANT,
      })
    case 'full':
      return new OnceError('STORE_UNAVAILABLE', `${placeOf(database)} was over its space quota while ${doing}`, {
        cause: error,
        hint: 'Delete data, or give the cluster more storage in Atlas.',
      })
    case 'tooLarge':
      return new OnceError('OUTCOME_TOO_LARGE', `A limit of MongoDB was exceeded while ${doing}: ${nameOf(error)}`, {
        cause: error,
        hint: 'A document holds 16 MB. Write less in one transaction, and keep large content elsewhere.',
      })
    case 'duplicate':
    case 'other':
      return error
  }
}

export function unavailable(message: string, cause?: unknown): OnceError {
  return new OnceError('STORE_UNAVAILABLE', message, { cause })
}

export function mayBeStale(database: string): OnceError {
  const message = `A shard of ${placeOf(database)} is silent, so the work may have missed recent writes. Its result was not stored`
  return new OnceError('STORE_UNAVAILABLE', message, { hint: 'Retry with the same key.' })
}

export function refusedAcrossShards(cause: unknown): OnceError {
  const message = 'MongoDB rolled the transaction back: across shards it cannot create a collection or an index'
  return new OnceError('NOT_A_TRANSACTION', message, { cause, hint: 'Create your collections before the first write.' })
}

export function placeOf(database: string): string {
  return `MongoDB (database ${database})`
}

type Content = readonly (string | Uint8Array | null | undefined)[]

/**
 * Call it before the first write of a document with users' content.
 *
 * @param what - Such as `The outcome`.
 * @throws {OnceError} OUTCOME_TOO_LARGE.
 */
export function refuseTooLarge(what: string, content: Content, bytesMax: number = CONTENT_BYTES_MAX): void {
  const bytes = content.reduce((sum, part) => sum + Buffer.byteLength(part ?? ''), 0)
  if (bytes <= bytesMax) return
  const message = `${what} has ${bytes} bytes, but a document of MongoDB holds 16 MB, of which it can use ${bytesMax} bytes`
  throw new OnceError('OUTCOME_TOO_LARGE', message, {
    hint: 'Keep large content elsewhere, and store a reference to it.',
  })
}

/**
 * Call it for each stored document before its fields are used.
 *
 * @throws {OnceError} SCHEMA_NEWER.
 */
export function refuseNewerFormat(what: string, { format }: { readonly format: number }, known: number): void {
  if (format > known)
    throw new OnceError('SCHEMA_NEWER', `${what} has format ${format}, but this release reads up to ${known}`)
}
