/** The claims about waits, children and refunds that each store repeats. */
import { describe } from 'vitest'
import { directionCases } from '../../payment/direction.cases.ts'
import { refundJobCases } from '../../payment/refund-job.cases.ts'
import type { Shop } from '../cancel/cancel.cases.ts'
import { deployCases } from '../step/deploy.cases.ts'
import { undoCases } from '../step/undo.cases.ts'
import { childrenCases } from './children.cases.ts'
import { deliverCases } from './deliver.cases.ts'
import { loopCases } from './loop.cases.ts'
import { waitCases } from './wait.cases.ts'

export function storeCases(openShop: () => Shop): void {
  for (const cases of [waitCases, deliverCases, undoCases, loopCases, deployCases, childrenCases]) cases(openShop)
  describe('the refund job', () => refundJobCases(openShop))
  describe('the direction of money', () => directionCases(openShop))
}
