/**
 * The answers about the present state. Each reads a bounded number of rows.
 *
 * @module
 */

import { orderText } from '../../../src/admin/inspection/unaccounted-calls.ts'
import type { Read } from '../handler-types.ts'
import { subjectsOf } from '../subjects.ts'
import { attention } from './attention.ts'
import { causes } from './causes.ts'
import { searchUnquoted } from './search.ts'
import { systemRead } from './system.ts'

type Name = 'attention' | 'unaccounted' | 'search' | 'subject' | 'causes' | 'items' | 'jobs' | 'schedules' | 'system'

const PAGE_ITEMS = 25

/** Call it once for each console, because `system` remembers the points of its charts. */
export function stateReads(): { readonly [One in Name]: Read<One> } {
  return {
    attention,
    async unaccounted(admin) {
      const calls = await admin.unaccounted()
      const all = await admin.money(calls.map(({ id }) => id))
      return calls.map((call) => {
        const money = all.filter(({ operations }) => operations.includes(call.id))
        return { ...call, money, order: orderText(call, money) }
      })
    },
    search: searchUnquoted,
    subject: (admin, { id }) => subjectsOf(admin, [id]),
    causes,
    async items(admin, { filter, after }) {
      const page = await admin.matching(filter, { after, limit: PAGE_ITEMS })
      const ids = filter.of === 'operations' ? page.items.map(({ id }) => id) : []
      return { ...page, ...(await subjectsOf(admin, ids)) }
    },
    async jobs(admin, filter) {
      const page = await admin.jobs({ ...filter, limit: PAGE_ITEMS })
      const ids = page.jobs.map(({ id }) => id)
      return { ...page, ...(await subjectsOf(admin, ids)) }
    },
    schedules: (admin, filter) => admin.schedules({ ...filter, limit: PAGE_ITEMS }),
    system: systemRead(),
  }
}
