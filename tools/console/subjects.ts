/**
 * Subjects: the names and orders of the operations in an answer, so that no row or dialog shows only an id.
 *
 * @module
 */

import type { LiveAdmin } from '../../src/admin/admin-type.ts'
import type { WithSubjects } from './protocol.ts'

export async function subjectsOf(admin: LiveAdmin, given: readonly string[]): Promise<WithSubjects> {
  const ids = [...new Set(given)]
  return { money: await admin.money(ids), subjects: await admin.subjects(ids) }
}
