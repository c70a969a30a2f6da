import { pglite } from '../../../src/adapters/stores/pglite/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { pgliteHarness } from '../../support/harnesses/pglite.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'

export const EVERY_STORE: Readonly<Record<string, StoreHarness>> = {
  memory: memoryHarness,
  postgres: postgresHarness({ pipeline: true }),
  pglite: pgliteHarness(pglite(undefined, { quiet: true })),
}
