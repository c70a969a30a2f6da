/** A warning shows the messages that the package wrote, and no others. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'

const PROGRAM = `const { createOnce } = await load('effectively-once')
const { memory } = await load('effectively-once/testing')
const once = createOnce({ store: memory() })
const kind = once.define('mail', { handler() {} })
const job = (payload) => ({ scope: 'shop', key: crypto.randomUUID(), payload })
const calls = [
  () => kind.start(job({ text: Symbol('SECRET') })),
  () => kind.startMany([job({ id: 1n })]),
  () => once.schedule('nightly', { everyMs: -1 }),
  () => kind.startMany([job({ get text() { throw new TypeError('SECRET') } })]),
  () => { 'use strict'; 'SECRET'.length = 0 },
]
for (const [at, handler] of calls.entries()) {
  const wrong = once.define('wrong' + at, { handler, failuresMax: 1 })
  const worker = once.worker({ kinds: [wrong] })
  await wrong.start(job(null))
  await worker.start()
  await worker.drain()
  await worker.stop()
}`

test.for([
  ['ES modules', 'const load = (name) => import(name)'],
  ['CommonJS', `const load = (name) => require(name.replace('effectively-once', './dist') + '/index.cjs')`],
])('a wrong argument is explained with %s', async ([, load]) => {
  const { stderr } = await promisify(execFile)(process.execPath, ['-e', `${load};(async () => { ${PROGRAM} })()`])
  expect(stderr.split('\n').filter((line) => line.endsWith('[job-parked]'))).toEqual([
    expect.stringMatching(/wrong0.* at \$\.payload\.text is a symbol/),
    expect.stringMatching(/wrong1.*before index 0.* at \$\.payload\.id /),
    expect.stringMatching(/wrong2.*once\.schedule needs kind/),
    expect.stringMatching(/wrong3.*TypeError/),
    expect.stringMatching(/wrong4.*TypeError/),
  ])
  expect(stderr).not.toMatch(/SECRET|chunks/)
})

test('a test that imports the source gets the same explanation', async () => {
  const messages: string[] = []
  const once = createOnce({ store: memory(), onEvent: ({ message }) => void messages.push(message) })
  const wrong = once.define('wrong', { handler: () => void once.schedule('nightly', {} as never), failuresMax: 1 })
  const worker = once.worker({ kinds: [wrong] })
  await wrong.start({ scope: 'shop', key: crypto.randomUUID(), payload: null })
  await worker.start()
  await worker.drain()
  await once.close()
  expect(messages).toContainEqual(expect.stringContaining('once.schedule needs kind'))
})
