import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { bounded } from '../../../scripts/ci/bounded.ts'
import { eventually } from '../../support/eventually.ts'
import { Folder } from './folder.ts'

const run = (cwd: string, script: string, secondsMax: number) =>
  bounded(['sh', '-c', script], { cwd, secondsMax, env: {}, output: 2, signal: new AbortController().signal })

test('a command that hangs is ended, and fails', async () => {
  expect(await run('.', 'exec tail -f /dev/null', 1)).toBe(false)
})

test('a process that a command leaves behind is ended', async () => {
  const { root } = new Folder({})
  expect(await run(root, 'setsid tail -f /dev/null & echo $! > pid', 100)).toBe(true)
  const pid = readFileSync(join(root, 'pid'), 'utf8').trim()
  await eventually('it has ended', () => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8') === ''
    } catch {
      return true
    }
  })
})
