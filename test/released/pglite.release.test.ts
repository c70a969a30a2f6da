import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { lockFolder } from '../../src/adapters/stores/pglite/folder-lock.ts'
import { pglite } from '../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { codeOf } from '../support/released-code.ts'
import { again, operation } from './shop.ts'

test('a folder is refused while release 0.3.0 has its lock, and then replays the outcome of that release', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-pglite-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const release = await codeOf<{ pglite: typeof pglite }>('21815d9', ['pglite'])
  const oldPool = release.pglite(folder, { quiet: true })
  const old = release.createOnce({ store: release.postgres(oldPool), quiet: true })
  await old.migrate()
  await old.transaction(operation('order'), () => 7)

  expect(() => lockFolder(folder)).toThrow('already in use in this process')
  await oldPool.end()

  const pool = pglite(folder, { quiet: true })
  onTestFinished(() => pool.end())
  const once = createOnce({ store: postgres(pool), quiet: true })
  await once.migrate()
  expect(await once.transaction(operation('order'), again)).toMatchObject({ value: 7 })
})
