/** The class of pg-boss, with the types of release 10. Since release 12 it is a named export. */
import * as pgBoss from 'pg-boss'

export const AnyPgBoss: typeof pgBoss.default = Reflect.get(pgBoss, 'PgBoss') ?? Reflect.get(pgBoss, 'default')
