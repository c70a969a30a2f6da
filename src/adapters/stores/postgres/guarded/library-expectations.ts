/**
 * The expectations that a database library has of the clients that it takes from the transaction of a work.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'

/** `this.#lastUsed.set(client, clock.now())`, also after a minifier. */
const NOTES_RELEASE = /\.set\([\w$]+, ?[\w$]+\.now\(\)\)$/

export interface LibraryExpectations {
  /** Stands for the library's own pool, if it has one. */
  readonly pool?: object | undefined
  /** The type parsers that the library gives its own connections. */
  readonly types?: object | undefined
  /** The name and value of a setting that the library makes on its own connections. */
  readonly setting?: readonly [string, string] | undefined
  /** The library can lose an error of BEGIN, so the statements after it must fail with that error. */
  readonly losesBeginError?: boolean | undefined
}

/** The same call, with the parsers of the library unless the statement has its own. */
export function withTypes(args: readonly unknown[], types: object | undefined): readonly unknown[] {
  if (types === undefined) return args
  const [statement, ...rest] = args
  return [typeof statement === 'object' ? { types, ...statement } : { types, text: statement }, ...rest]
}

/**
 * Refuses a statement of a Prisma client that `joinPool` has not seen: it may belong to another request
 * (../libraries/prisma.ts). Prisma's adapter does not name itself, so two signs must agree, and both survive a minifier: the
 * members of the statement, and the adapter's listener on the pool.
 */
export function refuseUnjoinedPrisma([statement]: readonly unknown[], pool: object): void {
  if (typeof statement !== 'object' || statement === null || !('rowMode' in statement)) return
  if (!Object.keys(statement).join().endsWith('text,values,rowMode,types')) return
  const listeners = (pool as { listeners?(event: string): unknown[] }).listeners?.('error') ?? []
  if (!listeners.some((listener) => String(listener).includes('onPoolError'))) return
  throw new OnceError(
    'NOT_A_TRANSACTION',
    'A query of Prisma was not sent: without joinPool() Prisma can run it in the transaction of another request',
    { hint: 'Call joinPool(prisma, pool) directly after new PrismaClient(), before the client connects.' },
  )
}

/**
 * Prisma 8 notes when the pool has last released each client. After one failed check of any connection, it destroys the socket of
 * every client without a later note, and the pool never releases a lent one. Only its listener is called, because others may
 * count releases or reset the client.
 */
export function announcedToPrisma<C extends object>(client: C, pool: object): C {
  const listeners = (pool as { listeners?(event: string): unknown[] }).listeners?.('release') ?? []
  for (const listener of listeners as ((error: undefined, client: C) => void)[]) {
    if (NOTES_RELEASE.test(String(listener))) listener(undefined, client)
  }
  return client
}
