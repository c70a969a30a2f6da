/**
 * The table of `list` for jobs that a provider has refused.
 *
 * @module
 */

import { inFull } from '../../../src/admin/next-step.ts'
import { refusedStep } from '../../../src/admin/operation-advice.ts'
import { labelOf, type OrderMoney } from '../../../src/admin/order-money.ts'
import type { RefusedJob } from '../../../src/admin/refused/list.ts'
import type { Standstill } from '../../../src/contracts/store/admin/inspector.ts'
import { actCommand, age, type NextStep, paragraphs, tableText } from '../table.ts'
import { totalTable } from './groups.ts'

const RUNS_AGAIN = { unread: 'yes', read: 'only by its id', 'half-done': 'no, half done' }
const MANY: NextStep = [
  'To run or close all of a kind, look at them first',
  actCommand('redrive --refused --kind KIND --dry-run'),
  actCommand('account --refused --kind KIND --dry-run'),
]

export function refusedText(
  jobs: readonly RefusedJob[],
  groups: readonly Standstill[],
  money: readonly OrderMoney[],
  limit?: number,
): string {
  const isCut = jobs.length === limit
  const more: NextStep = ['To see more, add these options to list', `--state refused --after ${jobs.at(-1)?.id}`]
  const table = tableText({
    title: `Jobs that a provider has refused: ${isCut ? 'the first ' : ''}${jobs.length}`,
    columns: ['ID', 'STATE', 'AGE', 'SCOPE', 'KEY', 'KIND', 'CAN RUN AGAIN', 'REASON', 'ORDER'],
    rows: jobs.map(({ id, ageMs, scope, key, kind, state, reason }) => {
      // A role without access to the data gets no reason either.
      const runsAgain = reason === null && state !== 'half-done' ? 'not if it is erased' : RUNS_AGAIN[state]
      return [id, 'refused', age(ageMs), scope, key ?? '-', kind, runsAgain, reason ?? '-', labelOf(money, id) || null]
    }),
    next: [inFull(refusedStep()), ...(jobs.length > 1 ? [MANY] : []), ...(isCut ? [more] : [])],
  })
  return paragraphs([table, isCut ? tableText(totalTable(groups.filter(({ state }) => state === 'refused'))) : ''])
}
