/**
 * The clients of a `pg.Pool`, which it lists only in private members.
 *
 * @module
 */

/** For error messages. Both counts are 0 for a pool that does not have these private members. */
export function clientsOf(pool: object): { readonly connecting: number; readonly connected: number } {
  const clients = clientListOf(pool)
  const connected = clients.filter((client) => client['_connected'] === true).length
  return { connecting: clients.filter((client) => client['_connected'] === false).length, connected }
}

export function clientListOf(pool: object): readonly Readonly<Record<string, unknown>>[] {
  const found: unknown = Reflect.get(pool, '_clients')
  return Array.isArray(found) ? (found as readonly Readonly<Record<string, unknown>>[]) : []
}
