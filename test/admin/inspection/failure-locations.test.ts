import { describe, expect, test } from 'vitest'
import type { LiveOp } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { memoryCellsWith } from '../../support/dump.ts'
import { ENCRYPTION, Failing, failingCases, HERE, MARKER, taxBug } from './failure-locations.cases.ts'

describe('memory', () => failingCases(memory))

test.each([
  ['no keys', {}, true],
  ['the keys of its kind', { encryption: ENCRYPTION }, false],
])('T7: the details of a job are as readable as its payload, with %s', async (_, options, isPlain) => {
  const store = memory()
  await new Failing(store, { errorDetails: true }).jobs([taxBug], options)
  expect((await memoryCellsWith(store, MARKER)).length > 0).toBe(isPlain)
})

function afterCatch(change: (error: Error) => Error): () => Promise<never> {
  return () =>
    Promise.resolve()
      .then(taxBug)
      .catch((error: Error) => Promise.reject(change(Object.assign(error, { stack: error.stack }))))
}

const ofLibrary = (cause?: Error) =>
  Object.assign(new Error('hang up', { cause }), {
    stack: 'Error: hang up\n    at f (/app/node_modules/smtp/io.js:3:4)',
  })

test.each([
  ['an extended message', afterCatch((error) => Object.assign(error, { message: `order: ${error.message}` })), HERE],
  ["the cause of a library's error", afterCatch(ofLibrary), HERE],
  ['a library alone', () => Promise.reject(ofLibrary()), /^smtp\/io\.js:3:4$/],
  [
    'a call in doubt',
    (op: LiveOp<unknown>) => op.effect('mail', { delivery: 'at-most-once', request: 1, call: taxBug }),
    HERE,
  ],
])('a job has the place of %s', async (_, handler, place) => {
  const shop = new Failing(memory())
  await shop.jobs([handler])
  expect((await shop.once.admin.unfinished())[0]?.place).toMatch(place)
})
