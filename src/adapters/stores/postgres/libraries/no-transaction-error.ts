/**
 * The error for an object of a library that is not in a transaction.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'

const BEGINS = {
  Drizzle: 'db.transaction',
  Knex: 'knex.transaction',
  Kysely: 'db.transaction().execute',
  MikroORM: 'em.transactional',
  'postgres.js': 'sql.begin',
  Prisma: 'prisma.$transaction',
  'Prisma 8': 'db.transaction',
  Sequelize: 'sequelize.transaction',
  TypeORM: 'dataSource.transaction',
}

export function notOpen(library: keyof typeof BEGINS, cause?: unknown): OnceError {
  const limit = library === 'Prisma' ? ' Prisma also ends a transaction after its option timeout, 5 s by default.' : ''
  return new OnceError(
    'NOT_A_TRANSACTION',
    `This ${library} object is not in a transaction, or its transaction has ended`,
    {
      cause,
      hint: `Pass the tx of ${BEGINS[library]}(async (tx) => ...), and await the call inside that callback.${limit}`,
    },
  )
}
