/** The class of pg-boss. Before release 12 it was the default export, and the release check also runs release 10. */
import * as pgBoss from 'pg-boss'

export const AnyPgBoss: typeof pgBoss.PgBoss = pgBoss.PgBoss ?? Reflect.get(pgBoss, 'default')
