/** Jobs that have crashed, on the memory store. */
import { memory } from '../../../tools/memory/store/index.ts'
import { crashIsolationCases } from './crash-isolation.cases.ts'

crashIsolationCases(() => memory())
