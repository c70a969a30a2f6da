import { describe } from 'vitest'
import { memory } from '../../../../tools/memory/store/index.ts'
import { matrixCases } from './matrix.cases.ts'

describe('memory', () =>
  matrixCases(() => {
    const store = memory()
    return [store, store]
  }, ['claimAlong', 'settlePrefetched', 'linking']))
