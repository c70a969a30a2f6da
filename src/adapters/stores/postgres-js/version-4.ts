/**
 * Version 4 of postgres.js. A reserved `sql` refuses queries after its connection has closed, and a batch has one Sync.
 *
 * @module
 */

import { type End, type Link, type Query, type Rows, type Sql, UNKNOWN, type Version } from './driver-types.ts'

interface Query4 extends Query {
  built: { readonly text: string; readonly values: readonly unknown[]; readonly dynamic: boolean }
  build(): Query4['built']
  /** As `then`, without the work for a stack trace. */
  watch(fulfilled: (answer: never) => void, rejected: (error: Error) => void): unknown
  /** Set when it is sent. */
  readonly connection: { readonly status: string; destroy(): void } | undefined
}

export const version4: Version = {
  major: 4,
  take: (sql) => sql.reserve().then((reserved) => new Link4(reserved)),
  idleCount: (sql) => sql.stats?.idle ?? 0,
  build(query) {
    const built = (query as Query4).build()
    const twin = (on: Sql, text: string) => {
      const made = on.unsafe(text, query.args) as Query4
      made.built = text === built.text ? built : { ...built, text, dynamic: true }
      return made
    }
    return { query, text: built.text, values: built.values, twin }
  },
  own(on, text, values, isPrepared) {
    const typed = values.map((value) => on.typed(value, UNKNOWN))
    return on.unsafe(text, typed, { prepare: isPrepared, simple: !isPrepared && values.length === 0 })
  },
  end: (sql, args) => sql.end(...args),
}

class Link4 implements Link {
  readonly sql: Sql & { release(): void }
  #known: Query4['connection']
  #latest: Query4 | undefined

  constructor(reserved: Sql & { release(): void }) {
    this.sql = reserved
  }

  get status(): string | undefined {
    return this.#connection?.status
  }

  get #connection(): Query4['connection'] {
    return this.#known ?? this.#latest?.connection
  }

  send(query: Query, end: End<never>): void {
    this.#known = this.#connection
    this.#latest = query as Query4
    // The application's own query was traced already.
    query.executed = true
    this.#latest.watch((answer) => end(null, answer), end)
    query.handler(query)
  }

  sendAll(queries: readonly Query[], end: End<readonly Rows[]>): void {
    this.send(this.sql.batch?.(queries) as Query, end)
  }

  /** The driver would refuse a query that was sent in this tick. */
  release(): void {
    const release = () => this.sql.release()
    if (this.#latest === undefined || this.#latest.connection !== undefined) release()
    else this.#latest.watch(release, release)
  }

  cut(): void {
    this.#connection?.destroy()
    this.sql.release()
  }
}
