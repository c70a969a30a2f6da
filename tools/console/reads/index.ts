/**
 * The answers about the present state. Each reads a bounded number of rows.
 *
 * @module
 */

import { orderText } from '../../../src/admin/inspection/unaccounted-calls.ts'
import type { Read } from '../handler-types.ts'
import { attention } from './attention.ts'
import { causes } from './causes.ts'
import { searchUnquoted } from './search.ts'
import { systemRead } from './system.ts'

type Name = 'attention' | 'unaccounted' | 'search' | 'causes' | 'items' | 'jobs' | 'system'

const PAGE_ITEMS = 25

/** Call it once for each console, because `system` remembers the points of its charts. */
export function stateReads(): { readonly [One in Name]: Read<One> } {
  return {
    attention,
    unaccounted: async (admin) => (await admin.unaccounted()).map((call) => ({ ...call, order: orderText(call) })),
    search: searchUnquoted,
    causes,
    items: (admin, { filter, after }) => admin.matching(filter, { after, limit: PAGE_ITEMS }),
    jobs: (admin, filter) => admin.jobs({ ...filter, limit: PAGE_ITEMS }),
    system: systemRead(),
  }
}
