import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { folderOf } from '../../../../src/adapters/stores/pglite/data-location.ts'
import { refuseUnfit, whyNotStarted } from '../../../../src/adapters/stores/pglite/versions.ts'

test.each(['memory://', 'memory://shop', ':memory:'])('%s is a database in memory', (where) => {
  expect(folderOf(where)).toBeUndefined()
})

test('paths and file URLs name the same folder', () => {
  const forms = ['my data', 'file://./my data', 'file:./my data', 'pglite:./my data', pathToFileURL('my data').href]
  for (const where of forms) expect(folderOf(where)).toBe(resolve('my data'))
})

test.each(['idb://shop', 'opfs-ahp://shop', 'postgres://app:secret@127.0.0.1:1/shop', 'file://', ''])(
  '"%s" is refused without being quoted',
  (where) => {
    expect(() => folderOf(where)).toThrow(TypeError)
    expect(() => folderOf(where)).not.toThrow(/shop|secret/)
  },
)

test('a PGlite without a method that the pool needs is refused with the version to install', () => {
  const methods = { execProtocol() {}, onNotification() {}, runExclusive() {} }
  expect(() => refuseUnfit(methods)).toThrow(/no _runExclusiveTransaction.*pglite@0\.6/)
  const complete = { ...methods, _runExclusiveTransaction() {} }
  refuseUnfit(complete)
  expect(() => refuseUnfit({ ...complete, execProtocolRaw() {} })).toThrow('no execProtocolStream')
})

test('a folder that does not start counts as damaged only if the installed PGlite could have written it', () => {
  expect(whyNotStarted('data', '19', '0.6.3')).toContain('damaged')
  expect(whyNotStarted('data', '19', '0.5.1')).toContain('install @electric-sql/pglite@0.6 again')
  expect(whyNotStarted('data', '20', '0.6.3')).toContain('install the PGlite that wrote it')
})
