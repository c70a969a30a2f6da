import { describe } from 'vitest'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { nextWriteCases } from './next-write.cases.ts'

describe('memory', () => nextWriteCases(() => memoryHarness.open()))
describe('memory, encrypted', () => nextWriteCases(() => memoryHarness.open(), true))
