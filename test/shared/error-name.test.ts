import { runInNewContext } from 'node:vm'
import pg from 'pg'
import { describe, expect, it } from 'vitest'
import { describeError, nameOfError } from '../../src/shared/error-name.ts'
import { createDatabase } from '../support/database.ts'

describe('the stored description of an error', () => {
  it('names an error of another realm, and one of a class that never calls Error', () => {
    const errors: unknown[] = [
      runInNewContext('new RangeError()'),
      Object.create(TypeError.prototype),
      { name: 'Error' },
    ]
    expect(errors.map(nameOfError)).toEqual(['RangeError', 'TypeError', 'object'])
  })

  it('names code, constraint and line of an error of PostgreSQL, and none of its values', async () => {
    const database = await createDatabase()
    const client = new pg.Client(database.url)
    await client.connect()
    try {
      await client.query(
        'create table card (number text constraint card_once unique); insert into card values ($$4111$$)',
      )
      const repeated = await client.query("insert into card values ('4111')").catch((error: unknown) => error)
      expect(describeError(repeated)).toMatch(
        /^error 23505, constraint card_once, table card at shared\/error-name\.test\.ts:\d+:\d+$/,
      )
      const odd = await client.query("select '4111 1111'::int").catch((error: unknown) => error)
      expect(describeError(odd)).toMatch(/^error 22P02 at shared\//)
      expect(nameOfError(odd)).toBe('error 22P02')
    } finally {
      await client.end()
      await database.drop()
    }
  })

  it.each([
    ['a message that looks like a frame', new Error('card\n    at 4111 (src/secret.ts:4111:1)')],
    ['a message that is repeated', new Error('at')],
    ['an empty message', new TypeError('')],
  ])('%s does not get into it', (_name, error) => {
    expect(describeError(error)).toMatch(/^(Type)?Error at shared\/error-name\.test\.ts:\d+:\d+$/)
  })

  it.each([
    ['text', 'string'],
    [undefined, 'undefined'],
    [Object.assign(new Error('x'), { stack: undefined }), 'Error'],
    [Object.assign(new Error('x'), { code: 'E\0\ud800', stack: '' }), 'Error E\ufffd'],
  ])('%j is described by its kind', (thrown, told) => {
    expect(describeError(thrown)).toBe(told)
  })
})
