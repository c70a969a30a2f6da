import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const PROGRAM = `
  const tenant = new (await import('node:async_hooks')).AsyncLocalStorage()
  await tenant.run('acme', async () => {
    const { detached } = await import('./src/shared/detach-async-context.ts')
    console.log(tenant.getStore(), detached(() => tenant.getStore()))
  })`

test('a loop has no context of the request that was the first to import the package', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', PROGRAM], {
    env: { NO_COLOR: '1' },
  })
  expect(stdout).toBe('acme undefined\n')
})
