import { appendFileSync, existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { append } from '../../../scripts/ci/record.ts'
import type { Unit } from '../../../scripts/ci/resume.ts'
import { type Check, runSteps, type Step } from '../../../scripts/ci/run-steps.ts'
import { currentSource, git } from '../../../scripts/ci/source.ts'
import { eventually } from '../../support/eventually.ts'
import { Repository } from './repository.ts'

const unit = (name: string): Unit => ({ name, dependsOn: (path) => path.startsWith(`${name}/`) })

/** A step that depends on the folder of its name. */
const whole = (name: string, script = 'true'): Step => ({
  name,
  units: [unit(name)],
  isWhole: true,
  command: () => ['sh', '-c', `echo ${name} >> .tmp/ran; ${script}`],
})

/** Notes two passed tests for each unit, as a reporter does, and exits before the unit `last`. */
const files = (last: string, code: number): Step => ({
  name: 'files',
  units: ['a', 'b'].map(unit),
  command: (units) => [
    process.execPath,
    '-e',
    `const { appendFileSync } = require('node:fs')
    const { path, run } = JSON.parse(process.env.EO_RELEASE_RECORDING)
    for (const unit of ${JSON.stringify(units)}) {
      if (unit === '${last}') break
      appendFileSync('.tmp/ran', unit + '\\n')
      appendFileSync(path, '\\n' + JSON.stringify({ ...run, unit, passed: 2, problems: [], endedAt: Date.now() }))
    }
    process.exit(${code})`,
  ],
})

const open = () => new Repository({ 'a/code': '1', 'b/code': '1', '.tmp/ran': '' })
const recordOf = ({ root }: Repository) => join(root, '.tmp/record')

async function check(repository: Repository, steps: readonly Step[], more: Partial<Check> = {}) {
  const { root } = repository
  const lines: string[] = []
  repository.write({ '.tmp/ran': '' })
  const { signal } = new AbortController()
  const usual = { root, record: recordOf(repository), preparation: [], steps, isStrict: false, signal }
  const ok = await runSteps({ ...usual, print: (line) => lines.push(line), ...more })
  const ran = readFileSync(join(root, '.tmp/ran'), 'utf8').split('\n').filter(Boolean)
  return { ok, ran, last: lines.at(-1), output: lines.join('\n') }
}

const BOTH = [whole('a'), whole('b')]

test('after a failure only the failed step runs again, and the verdict counts both runs', async () => {
  const repository = open()
  const first = await check(repository, [whole('a', 'false'), whole('b')])
  expect(first).toMatchObject({ ok: false, ran: ['a', 'b'], last: '1 passed, 1 failed' })
  const second = await check(repository, BOTH)
  expect(second).toMatchObject({ ok: true, ran: ['a'], last: '2 passed, 0 failed' })
  expect(second.output).toContain('== b\nnot run again: passed on the same source')
})

test('a change repeats only its own steps, whether it is edited, new or deleted, and a commit repeats none', async () => {
  const repository = open()
  await check(repository, BOTH)
  repository.write({ 'a/code': '2' })
  const edited = await check(repository, BOTH)
  expect(edited).toMatchObject({ ok: true, ran: ['a'] })
  expect(edited.output).toContain('to run: a/code has changed')
  expect(edited.output).toContain('b: 0 passed now, 1 earlier (1 before a change elsewhere), 0 not')
  repository.write({ 'b/new': '' })
  expect((await check(repository, BOTH)).ran).toEqual(['b'])
  rmSync(join(repository.root, 'a/code'))
  expect((await check(repository, BOTH)).ran).toEqual(['a'])
  expect(git(repository.root, ['diff', '--cached'])).toBe('')
  repository.commit()
  expect(await check(repository, BOTH)).toMatchObject({ ok: true, ran: [] })
})

test('a step that is cut off keeps the units that passed, also if the last line of the record is torn', async () => {
  const repository = open()
  expect(await check(repository, [files('b', 1)])).toMatchObject({ ok: false, last: '2 passed, 1 failed' })
  appendFileSync(recordOf(repository), '\n{"step":"fi')
  expect(await check(repository, [files('', 0)])).toMatchObject({ ok: true, ran: ['b'], last: '4 passed, 0 failed' })
})

test('a unit without a result fails although its command succeeds, and an earlier pass does not stand in', async () => {
  const repository = open()
  await check(repository, [files('', 0)])
  repository.write({ other: '' })
  const strict = await check(repository, [files('b', 0)], { isStrict: true })
  expect(strict.output).toContain('failed: files: b: did not run to its end')
  expect(await check(repository, [files('b', 0)])).toMatchObject({ ok: false })
})

test('a command that fails although all its units passed leaves no pass', async () => {
  const repository = open()
  expect(await check(repository, [files('', 1)])).toMatchObject({ ok: false })
  expect((await check(repository, [files('', 0)])).ran).toEqual(['a', 'b'])
})

test('a step whose files are edited during the check has not passed, even after the edit is undone', async () => {
  const repository = open()
  const edited = await check(repository, [whole('a'), whole('b', 'echo 2 > a/code')])
  expect(edited.ok).toBe(false)
  expect(edited.output).toContain('failed: a: a/code has changed during the check')
  repository.write({ 'a/code': '1' })
  expect((await check(repository, BOTH)).ran).toEqual(['a'])
})

test('no step runs after a failed preparation', async () => {
  expect(await check(open(), BOTH, { preparation: [['false']] })).toMatchObject({ ok: false, ran: [] })
})

test('an interruption ends the running step, starts no other, and fails the check', async () => {
  const repository = open()
  const interrupted = new AbortController()
  const steps = [whole('a', 'touch .tmp/began; exec tail -f /dev/null'), whole('b')]
  const checking = check(repository, steps, { signal: interrupted.signal })
  await eventually('the step has begun', () => existsSync(join(repository.root, '.tmp/began')))
  interrupted.abort()
  expect(await checking).toMatchObject({ ok: false, ran: ['a'], last: '0 passed, 2 failed' })
})

test('the time of a step is the sum of the runs that its results come from', async () => {
  const repository = open()
  const passed = { step: 'files', source: currentSource(repository.root), passed: 1, problems: [] }
  append(recordOf(repository), [
    { ...passed, unit: 'a', beganAt: 0, endedAt: 500_000 },
    { ...passed, unit: 'a', beganAt: 1_000_000, endedAt: 1_030_000 },
    { ...passed, unit: 'b', beganAt: 1_000_000, endedAt: 1_040_000, problems: ['no'] },
    { ...passed, unit: 'b', beganAt: 2_000_000, endedAt: 2_002_000 },
  ])
  expect((await check(repository, [files('', 0)])).output).toContain(' 42 s  files: 0 passed now, 2 earlier, 0 not')
})
