/** The applications of examples/existing, which docs/start/first-route.md names, under the kill test, against the built package. */
import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { withRunnable } from '../support/compiled-example.ts'
import { firstInCi } from '../support/sized.ts'
import { expressWithout, FOLDER, killTest, PASSED } from './kill-test.ts'

const APPLICATIONS = [
  'express-pg/server.cjs',
  'nestjs-prisma/main.ts',
  'express-drizzle/server.ts',
  'nestjs-typeorm/main.ts',
]

test.each(firstInCi(2, APPLICATIONS))('%s passes the kill test, and has one whole order', async (file) => {
  const { printed, rows } = await withRunnable(`${FOLDER}/${file}`, killTest)
  expect(printed).toBe(PASSED)
  expect(rows).toEqual([{ items: 2 }])
})

test('the kill test names the tables that a second pool writes to', async () => {
  const onePool = /guardedPool(\(.*\))(.*\n.*postgres)\(exports\.pool\)/
  await expect(killTest(expressWithout('db.cjs', onePool, '$1$2$1'))).rejects.toThrow(
    /These tables kept writes.*public\.items.*public\.orders/s,
  )
})

test('the kill test passes an encrypted route, and gives no verdict on one that keeps no response', async () => {
  const encryption = "encryption: { current: 'k', keys: { k: Buffer.alloc(32, 7) } }, "
  const server = expressWithout('db.cjs', /(?=store: postgres)/, encryption)
  expect((await killTest(server)).printed).toBe(PASSED)
  writeFileSync(server, readFileSync(server, 'utf8').replace('required: false', 'keepResponse: false'))
  await expect(killTest(server)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Run the server without `encryption`'),
  })
})

test('the kill test passes a route that keeps no response', async () => {
  const { printed } = await killTest(expressWithout('server.cjs', /required: false/, 'keepResponse: false'))
  expect(printed).toBe(PASSED.replace('same answer', 'known as completed'))
})

test('the kill test fails for a route without a guard', async () => {
  await expect(killTest(expressWithout('server.cjs', /guard, /))).rejects.toThrow('did not store this answer: 201')
})
