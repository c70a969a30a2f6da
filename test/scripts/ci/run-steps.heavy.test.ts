import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Check, runSteps } from '../../../scripts/ci/run-steps.ts'
import type { Step } from '../../../scripts/ci/steps.ts'
import { eventually } from '../../support/eventually.ts'
import { Folder } from './folder.ts'

const step = (name: string, script = 'true'): Step => ({
  name,
  command: ['sh', '-c', `echo ${name} >> ran; ${script}`],
})

/** A step that exits with code 0, and reports one test for each status. */
function tests(...statuses: readonly string[]): Step {
  const assertionResults = statuses.map((status) => ({ status, fullName: 'a claim' }))
  const REPORT = JSON.stringify({ testResults: [{ name: 'a.test.ts', status: 'passed', assertionResults }] })
  return { ...step('tests', 'echo "$REPORT" > "$EO_TEST_REPORT"'), env: { REPORT }, hasReport: true }
}

async function check(steps: readonly Step[], more: Partial<Check> = {}, folder = new Folder({})) {
  const { root } = folder
  folder.write({ ran: '' })
  const printed: string[] = []
  const { signal } = new AbortController()
  const result = await runSteps({ root, preparation: [], steps, signal, print: (line) => printed.push(line), ...more })
  const ran = readFileSync(join(root, 'ran'), 'utf8').split('\n').filter(Boolean)
  return { ...result, ran, last: result.lines.at(-1), output: printed.join('\n') }
}

test('the verdict counts each test, and each other step once', async () => {
  expect(await check([tests('passed', 'passed'), step('a')])).toMatchObject({
    ok: true,
    open: [],
    last: '3 passed, 0 failed',
  })
})

test('a failed step shows its output and stays open, and the later steps still run', async () => {
  const result = await check([step('a', 'echo cause | tr a-z A-Z; echo end; false'), step('b')])
  expect(result).toMatchObject({ ok: false, ran: ['a', 'b'], open: ['a'], last: '1 passed, 1 failed' })
  expect(result.output).toContain('CAUSE')
})

test('a skipped test fails its step', async () => {
  const result = await check([tests('passed', 'skipped'), step('a')])
  expect(result).toMatchObject({ ok: false, open: ['tests'] })
  expect(result.lines).toContain('skipped, which fails CI: a claim')
})

test('tests that write no report fail, and the report of an earlier run does not stand in', async () => {
  const folder = new Folder({})
  expect(await check([tests('passed')], {}, folder)).toMatchObject({ ok: true })
  expect(await check([{ ...step('tests'), hasReport: true }], {}, folder)).toMatchObject({ ok: false, open: ['tests'] })
})

test('no step runs after a failed preparation', async () => {
  const result = await check([step('a'), step('b')], { preparation: [step('build', 'false')] })
  expect(result).toMatchObject({ ok: false, ran: ['build'], open: ['a', 'b'], last: '0 passed, 2 failed' })
})

test('an interruption ends the running step, starts no other, and leaves both open', async () => {
  const folder = new Folder({})
  const interrupted = new AbortController()
  const steps = [step('a'), step('b', 'touch began; exec tail -f /dev/null'), step('c')]
  const checking = check(steps, { signal: interrupted.signal }, folder)
  await eventually('the step has begun', () => existsSync(join(folder.root, 'began')))
  interrupted.abort()
  expect(await checking).toMatchObject({ ok: false, ran: ['a', 'b'], open: ['b', 'c'], last: '1 passed, 2 failed' })
})
