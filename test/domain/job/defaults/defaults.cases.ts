/** The cases of this folder, which hold on every store. */
import { describe } from 'vitest'
import { compensationCases } from './compensation.cases.ts'
import { limitCases } from './limits.cases.ts'
import { resultCases } from './results.cases.ts'
import { rethrownCases } from './rethrown.cases.ts'
import type { RunningShop } from './running.ts'

export function defaultCases(open: () => RunningShop): void {
  describe('results', () => resultCases(open))
  describe('a failure that is thrown again', () => rethrownCases(open))
  describe('compensations', () => compensationCases(open))
  describe('limits', () => limitCases(open))
}
