/**
 * fast-check with a fixed seed, so that a property test gives the same verdict in every run. `SEED=7 npm test` draws other
 * values; a failure prints its seed.
 */
import * as fc from 'fast-check'
import { SEED } from './seeded-random.ts'

fc.configureGlobal({ seed: SEED })

export { fc }
