/**
 * A drill that runs equal windows once, by the rule of `npm run windows`.
 *
 * The drill of users knows only statements, so it takes each call of a function for a change, and tries each fault before each
 * statement. Here the rows are compared after each step. Between two changes a fault is tried at both ends: directly after the
 * first change, and before the last step.
 */
import { resolve } from 'node:path'
import { changeOf, type Moment } from '../../scripts/windows/moment.ts'
import { type Observation, observe } from '../../scripts/windows/observe.ts'
import { compile, load } from '../../tools/drill/file/compile.ts'
import { checkedDrill, nameOfFile } from '../../tools/drill/file/validate.ts'
import { type DrillResult, resultOf } from '../../tools/drill/result.ts'
import { sameBoundary } from '../../tools/drill/run/boundary.ts'
import { campaign, NO_FAULT } from '../../tools/drill/run/campaign.ts'
import { ResultCollector } from '../../tools/drill/run/collect-results.ts'
import { execute, PLAIN, plainRun } from '../../tools/drill/run/execute.ts'
import { dependsOnTiming, type FoundWindow, windowsOf } from '../../tools/drill/run/find-windows.ts'
import { openResources, type Resources } from '../../tools/drill/run/resources.ts'

/** Windows that are equal to a chosen one are `leftOut` in the result. */
export async function drillDistinct(file: string): Promise<DrillResult> {
  const path = resolve(file)
  const compiled = await compile(path)
  let resources: Resources | undefined
  try {
    const drill = checkedDrill(await load(compiled, path), path)
    const permissions = { allowHosts: [], throwAway: undefined }
    const options = { databaseUrl: undefined, amqpUrls: [], workers: 2, permissions, env: process.env }
    resources = await openResources(drill, compiled, options)
    return await runDistinct(
      resources,
      new ResultCollector({ name: nameOfFile(path), path }, performance.now(), () => {}),
    )
  } finally {
    await resources?.close()
    await compiled.remove()
  }
}

async function runDistinct(resources: Resources, results: ResultCollector): Promise<DrillResult> {
  const plain = await plainRun(resources)
  const result = resultOf(NO_FAULT, plain)
  results.add([result])
  if (result.passed) {
    const found = windowsOf(resources.drill, plain.traces[0]?.boundaries ?? [])
    const only = distinct(found, await momentsOf(resources)).map(({ name }) => name)
    const unlimited = { pairs: false, first: undefined, quick: false, bail: false, budgetMs: Number.POSITIVE_INFINITY }
    await campaign(resources, plain, results, { ...unlimited, only })
  }
  results.end()
  if (results.failure !== undefined) throw results.failure.error
  return results.result()
}

/** From a run of its own: reading the rows slows it down, so it has renewals that the runs with faults would not reach. */
async function momentsOf(resources: Resources): Promise<readonly Moment[]> {
  let observation: Observation | undefined
  await execute(resources, PLAIN, (actor, context) => {
    observation ??= observe(actor, context)
  })
  return observation?.moments ?? []
}

/** One of each group of equal windows. A window that a run may lack, or whose place is not among the moments, is equal to no other. */
export function distinct(found: readonly FoundWindow[], moments: readonly Moment[]): readonly FoundWindow[] {
  const chosen = new Map<string, FoundWindow>()
  for (const one of found) {
    const state = (dependsOnTiming(one.window) ? undefined : stateAt(one, moments)) ?? one.name
    const isLater = one.window.fault !== 'kill' && one.window.at?.side === 'before'
    if (isLater || !chosen.has(state)) chosen.set(state, one)
  }
  return [...chosen.values()]
}

function stateAt({ window: { fault, at } }: FoundWindow, moments: readonly Moment[]): string | undefined {
  if (at === undefined) return undefined
  const index = moments.findIndex(({ boundary, side }) => side === at.side && sameBoundary(boundary, at))
  const boundary = moments[index]?.boundary
  if (boundary === undefined) return undefined
  const past = moments.slice(0, index + 1)
  const changes = past.filter((moment) => changeOf(moment) !== undefined).length
  if (fault === 'kill') return `${fault} ${changes} ${boundary.toldBefore}`
  // A process that survives keeps the locks of its transaction, and handles the errors of each connection and call apart.
  const last = past.findLast((one) => one.side === 'after' && one.boundary.connection === boundary.connection)?.boundary
  const isLocking = last?.answer?.inTransaction === true && last.label !== 'BEGIN'
  return [fault, changes, boundary.toldBefore, at.side, isLocking, boundary.connection ?? boundary.label].join(' ')
}
