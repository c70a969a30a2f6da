import { expect, test } from 'vitest'
import { classify, failureOf, nameOf } from '../../../../src/adapters/stores/mongodb/connection/classify.ts'

/** The driver's errors as far as the table reads them; the heavy tests meet the real ones. */
const error = (name: string, code?: number, ...labels: string[]) =>
  Object.assign(new Error('secret'), { name, code, hasErrorLabel: (label: string) => labels.includes(label) })
const TRANSIENT = 'TransientTransactionError'
const NO_MAJORITY = { result: { getWriteConcernError: () => ({ code: 64 }) } }

test.each([
  [error('MongoServerError', 112, TRANSIENT), 'conflict', 'retry'],
  [error('MongoServerError', 246, TRANSIENT), 'conflict', 'retry'],
  [error('MongoServerError', 251, TRANSIENT), 'aborted', 'connectionLost'],
  [error('MongoServerError', 10107, TRANSIENT), 'connection', 'connectionLost'],
  [error('MongoNetworkError', undefined, TRANSIENT), 'connection', 'connectionLost'],
  [error('MongoServerSelectionError'), 'connection', 'connectionLost'],
  [error('MongoWriteConcernError', 64), 'connection', 'connectionLost'],
  [Object.assign(error('MongoBulkWriteError'), NO_MAJORITY), 'connection', 'connectionLost'],
  [error('MongoBulkWriteError', 11000), 'duplicate', 'other'],
  [error('MongoServerError', 13), 'privilege', 'other'],
  [error('MongoServerError', 8000), 'privilege', 'other'],
  [
    Object.assign(error('MongoServerError', 8000), { message: 'you are over your space quota' }),
    'full',
    'connectionLost',
  ],
  [error('MongoServerError', 10334), 'tooLarge', 'other'],
  [error('MongoServerError', 50), 'expired', 'other'],
  [error('PaymentError', 112), 'other', 'other'],
  [new Error('wrapped', { cause: error('MongoServerError', 112) }), 'other', 'retry'],
  [undefined, 'other', 'other'],
])('error %# has its kind, and its name quotes no message', (thrown, kind, failure) => {
  expect([classify(thrown), failureOf(thrown)]).toEqual([kind, failure])
  expect(nameOf(thrown)).not.toContain('secret')
})
