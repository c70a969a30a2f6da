import { expect, test } from 'vitest'
import { mutants } from '../../../scripts/mutants/all.ts'
import { HANGING } from '../../../scripts/mutants/hanging.ts'
import { judgeAll, type Outcome, summary, type Worker } from '../../../scripts/mutants/judge.ts'
import type { TestRun } from '../../../scripts/mutants/reporter.ts'

type End = 'passed' | 'failed' | 'timedOut'

/** Judges mutants whose runs, unbroken and broken in turn, end as listed. */
async function judged(ends: Readonly<Record<string, End[]>>) {
  const outcomes: Record<string, Outcome> = {}
  const runs: string[] = []
  const next = async (id: string): Promise<TestRun> => {
    runs.push(`${id} begins`)
    await Promise.resolve()
    runs.push(`${id} ends`)
    return { passed: [], failed: [], timedOut: [], [ends[id]?.shift() ?? expect.unreachable()]: [id] }
  }
  const worker: Worker = { unbroken: next, broken: ({ id }) => next(id) }
  const all = Object.keys(ends).map((id) => ({ id, file: '', find: '', replace: '', test: { file: id, name: id } }))
  await judgeAll(all, [worker, worker], ({ id }, { outcome }) => void Object.assign(outcomes, { [id]: outcome }))
  return { outcomes, runs }
}

test('only a test that passes unbroken and fails broken kills its mutant', async () => {
  const { outcomes } = await judged({ a: ['passed', 'failed'], b: ['passed', 'passed'], c: ['failed'] })
  expect(outcomes).toEqual({ a: 'killed', b: 'lives', c: 'unproven' })
})

test('after a time-out, broken or unbroken, a second run decides, and nothing runs beside it', async () => {
  const { outcomes, runs } = await judged({
    a: ['passed', 'timedOut', 'passed', 'passed'],
    b: ['timedOut', 'passed', 'failed'],
  })
  expect(outcomes).toEqual({ a: 'lives', b: 'killed' })
  expect(runs.slice(-8)).toEqual(['b', 'b', 'a', 'a'].flatMap((id) => [`${id} begins`, `${id} ends`]))
})

test('a second time-out is not a kill, and fails the run unless the mutant is listed as hanging', async () => {
  const [listed = ''] = HANGING
  const twice = (): End[] => ['passed', 'timedOut', 'passed', 'timedOut']
  expect((await judged({ a: twice(), [listed]: twice() })).outcomes).toEqual({ a: 'timed out', [listed]: 'hangs' })
  expect(summary(['killed', 'timed out'])).toEqual({ line: 'mutants: 1/2 killed, 1 timed out', ok: false })
  expect(summary(['killed', 'hangs'])).toEqual({ line: 'mutants: 1/2 killed, 1 listed as hanging', ok: true })
})

test('each mutant that is listed as hanging exists', () => {
  expect(mutants.map(({ id }) => id)).toEqual(expect.arrayContaining([...HANGING]))
})
