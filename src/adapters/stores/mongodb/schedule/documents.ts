/**
 * The documents of stored schedules.
 *
 * @module
 */

import type { ScheduleRow } from '../../../../contracts/store/schedule-rows.ts'
import { BY_ID, type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

export const SCHEDULE_FORMAT = 1

export interface ScheduleDocument extends Omit<ScheduleRow, 'id' | 'dueAtMs'> {
  readonly _id: string
  readonly format: number
  readonly dueAt: Date
}

export const SCHEDULES: CollectionDeclaration<ScheduleDocument> = {
  name: `${PREFIX}schedule`,
  indexes: [
    { name: 'due', key: { kind: 1, dueAt: 1 } },
    { name: 'scope', key: { scope: 1, _id: 1 } },
    { name: 'listed', key: { isListed: 1, dueAt: 1 }, partialFilterExpression: { isListed: true } },
  ],
  shardKey: BY_ID,
}
