/** Judge: decides for each mutant whether its test notices it. A time-out is no proof, because a busy machine causes one too. */
import { HANGING } from './hanging.ts'
import type { Mutant } from './mutant.ts'
import type { TestRun } from './reporter.ts'

export type Outcome = 'killed' | 'lives' | 'timed out' | 'hangs' | 'unproven'

export interface Judged {
  readonly outcome: Outcome
  readonly why: string
}

/** Runs tests in a copy of the sources of its own. */
export interface Worker {
  unbroken(file: string, names: readonly string[]): Promise<TestRun>
  /** @param bail - Whether the first failure or time-out is enough. @throws if the mutant is stale. */
  broken(mutant: Mutant, bail: boolean): Promise<TestRun>
}

/** Calls `onJudged` once for each mutant. Those that met a time-out are judged again at the end, while nothing else runs. */
export async function judgeAll(
  mutants: readonly Mutant[],
  workers: readonly Worker[],
  onJudged: (mutant: Mutant, judged: Judged) => void,
): Promise<void> {
  const again: Mutant[] = []
  const ofFile = (file: string) => mutants.filter(({ test }) => test.file === file)
  // The files with most mutants come first, so that both workers have work until the end.
  const files = [...new Set(mutants.map(({ test }) => test.file))].sort((a, b) => ofFile(b).length - ofFile(a).length)
  const work = async (worker: Worker): Promise<void> => {
    for (let file = files.shift(); file !== undefined; file = files.shift()) {
      const before = await worker.unbroken(
        file,
        ofFile(file).map(({ test }) => test.name),
      )
      for (const mutant of ofFile(file)) {
        const judged = doubtOf(mutant, before) ?? (await judge(mutant, worker, true))
        const isLate = judged.outcome === 'timed out' || (judged.outcome === 'unproven' && before.timedOut.length > 0)
        if (isLate) again.push(mutant)
        else onJudged(mutant, judged)
      }
    }
  }
  await Promise.all(workers.map(work))
  const [alone] = workers
  if (alone === undefined) throw new TypeError('mutants need a worker')
  for (const mutant of again) {
    const before = await alone.unbroken(mutant.test.file, [mutant.test.name])
    const judged = doubtOf(mutant, before) ?? (await judge(mutant, alone, false))
    onJudged(
      mutant,
      judged.outcome === 'timed out' && HANGING.has(mutant.id) ? { ...judged, outcome: 'hangs' } : judged,
    )
  }
}

/** The last line of a run. */
export function summary(outcomes: readonly Outcome[]): { readonly line: string; readonly ok: boolean } {
  const count = (wanted: Outcome): number => outcomes.filter((outcome) => outcome === wanted).length
  const late = count('timed out') > 0 ? `, ${count('timed out')} timed out` : ''
  const hanging = count('hangs') > 0 ? `, ${count('hangs')} listed as hanging` : ''
  return {
    line: `mutants: ${count('killed')}/${outcomes.length} killed${late}${hanging}`,
    ok: outcomes.every(isAccepted),
  }
}

export const isAccepted = (outcome: Outcome): boolean => outcome === 'killed' || outcome === 'hangs'

/** Undefined if the mutant's tests passed on the unchanged sources. */
function doubtOf({ test: { name } }: Mutant, { passed, failed, timedOut, error }: TestRun): Judged | undefined {
  const own = [...failed, ...timedOut].find((test) => test.includes(name))
  if (own !== undefined) return { outcome: 'unproven', why: `its test fails unbroken: ${own}` }
  if (passed.some((test) => test.includes(name))) return undefined
  return {
    outcome: 'unproven',
    why: `its test did not run unbroken (${timedOut[0] ?? error ?? 'no test has the name'})`,
  }
}

async function judge(mutant: Mutant, worker: Worker, bail: boolean): Promise<Judged> {
  try {
    const { failed, timedOut, error } = await worker.broken(mutant, bail)
    if (failed[0] !== undefined) return { outcome: 'killed', why: failed[0] }
    if (timedOut[0] !== undefined) return { outcome: 'timed out', why: `timed out also when run alone: ${timedOut[0]}` }
    return { outcome: 'lives', why: error ?? 'its test passes' }
  } catch (error) {
    return { outcome: 'unproven', why: error instanceof Error ? error.message : String(error) }
  }
}
