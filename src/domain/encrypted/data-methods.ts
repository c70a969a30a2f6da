/**
 * Data methods: the methods of a store that carry users' data. ./store.ts replaces them, and the compiler checks that ./store-methods.ts
 * has each one. A new method with such data belongs here.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'

export const DATA_METHODS = {
  operations: ['openGuarded', 'lookup', 'lookupIn', 'succeedIn', 'addIn', 'statement'],
  jobs: ['openGuarded', 'openBatch', 'complete', 'release', 'find', 'change'],
  outbox: ['read', 'settleAndRead', 'due', 'park', 'quarantine'],
  inbox: [
    'openGuarded',
    'claimDelivery',
    'wait',
    'quarantine',
    'postpone',
    'quarantineClaimed',
    'claimDue',
    'claimSuspect',
    'listWaiting',
    'readResult',
  ],
} as const

export type Part = keyof typeof DATA_METHODS
export type DataMethods<Tx, P extends Part> = Required<
  Pick<Store<Tx>[P], (typeof DATA_METHODS)[P][number] & keyof Store<Tx>[P]>
>
