import { eraseCases } from '../../contracts/store/erase.cases.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { runConformance } from './run.ts'

runConformance(eraseCases, stores('default pool'))
