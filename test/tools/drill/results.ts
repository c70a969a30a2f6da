/** Results of drills that never ran, for tests of the reports. */
import { resolve } from 'node:path'
import { resultOf, type WindowResult } from '../../../tools/drill/result.ts'
import { ResultCollector } from '../../../tools/drill/run/collect-results.ts'
import type { RunResult } from '../../../tools/drill/run/execute.ts'
import type { FoundWindow } from '../../../tools/drill/run/find-windows.ts'
import { type Fault, windowName } from '../../../tools/drill/run/window.ts'

export const found = (fault: Fault): FoundWindow => ({ window: { fault }, name: windowName({ fault }) })

export function ran(fault: Fault, run: Partial<RunResult> = {}): WindowResult {
  return resultOf(found(fault), {
    verdict: 'one effect',
    reached: true,
    counts: { effects: run.verdict === 'DUPLICATE' ? 2 : 1 },
    counted: {},
    expected: { effects: 1 },
    ended: [],
    deaths: [],
    events: [],
    traces: [],
    output: '',
    tookMs: 1,
    settledMs: 1,
    ...run,
  })
}

type Facts = Partial<ConstructorParameters<typeof ResultCollector>[0]>

/** A drill with three windows, of which "no fault" has passed. `chosenBy` leaves the last one out. */
export function begun(facts: Facts = {}): ResultCollector {
  const tally = new ResultCollector(
    { name: 'orders', path: resolve('orders.drill.ts'), ...facts },
    performance.now(),
    () => {},
  )
  const windows = [found('none'), found('again'), found('at-once')]
  tally.learn({ codeHash: 'c0de' })
  tally.plan(windows, facts.chosenBy === undefined ? windows : windows.slice(0, 2))
  tally.add([ran('none')])
  return tally
}
