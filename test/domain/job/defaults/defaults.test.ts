import { describe } from 'vitest'
import { memory } from '../../../../tools/memory/store/index.ts'
import { defaultCases } from './defaults.cases.ts'
import { RunningShop } from './running.ts'

describe('memory', () => defaultCases(() => new RunningShop(memory())))
