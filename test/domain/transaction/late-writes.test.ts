/** Late writes that no code catches, and a runtime without the hook. Each needs a process of its own. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { migratedDatabase } from '../../support/database.ts'

const program = (branch: string) => `
  import { createOnce, currentOutbox, rejected } from 'effectively-once'
  import { memory } from 'effectively-once/testing'
  const once = createOnce({ store: memory(), onEvent: ({ code }) => code === 'call-not-awaited' && console.log(code) })
  const mail = once.define('mail', { key: (id) => id, handler() {} })
  const event = { topic: 'late', payload: null }
  const { promise: ended, resolve: open } = Promise.withResolvers()
  await once.transaction({ scope: 'shop', key: crypto.randomUUID(), payload: null }, ({ outbox }) => {
    ended.then(() => { ${branch} })
    return rejected('no')
  })
  open()`

const node = (text: string) => promisify(execFile)(process.execPath, ['--input-type=module', '-e', text])
const run = (branch: string) => node(program(branch))

test.for(["return mail.add('a')", 'return currentOutbox().add(event)', 'setImmediate(() => outbox.add(event))'])(
  'a refused late write is a warning, and the process lives: %s',
  async (branch) => {
    expect((await run(branch)).stdout).toBe('call-not-awaited\n')
  },
)

test("the application's own error still ends the process", async () => {
  await expect(run("return mail.add('a').catch(() => JSON.parse('{'))")).rejects.toThrow('SyntaxError')
})

test('without createHook, a rollback still drops its event and keeps a later one', async () => {
  const database = await migratedDatabase()
  onTestFinished(() => database.drop())
  const { stdout } = await node(`
    import asyncHooks from 'node:async_hooks'
    import { syncBuiltinESMExports } from 'node:module'
    import pg from 'pg'
    import { createOnce } from 'effectively-once'
    import { guardedPool, postgres } from 'effectively-once/postgres'
    asyncHooks.createHook = () => {
      console.log('asked')
      throw new Error('createHook is not implemented')
    }
    syncBuiltinESMExports()
    const pool = guardedPool(new pg.Pool({ connectionString: ${JSON.stringify(database.url)} }))
    const once = createOnce({ store: postgres(pool), quiet: true })
    await once.transaction({ scope: 'shop', key: crypto.randomUUID(), payload: null }, async ({ outbox }) => {
      const client = await pool.connect()
      await client.query('begin')
      await client.query('select')
      await outbox.add({ topic: 'undone', payload: null })
      await client.query('rollback')
      client.release()
      await outbox.add({ topic: 'kept', payload: null })
    })
    for (const { topic } of (await pool.query('select topic from effectively_once.outbox')).rows) console.log(topic)
    process.exit()`)
  expect(stdout).toBe('asked\nkept\n')
})
