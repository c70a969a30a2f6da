/** Mutants of encrypting and erasing stored data. */
import { inFile, type Mutant } from './mutant.ts'

export const storedDataMutants: readonly Mutant[] = [
  ...inFile('src/domain/encrypted/parts.ts', {
    'waiting-body-stored-readable': [
      'delivery: encryptedDelivery(row.delivery, row.mark.id, ring)',
      'delivery: row.delivery',
      'test/domain/encrypted/everywhere.heavy.test.ts',
      'no column ever holds the card number of a listener',
    ],
  }),
  ...inFile('src/domain/relay/aside.ts', {
    'relay-without-key-quarantines': [
      'refuseLocked(rows)',
      '',
      'test/domain/encrypted/keys.heavy.test.ts',
      'leaves a parked message as it is',
    ],
  }),
]
