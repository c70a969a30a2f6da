/**
 * Version 3 of postgres.js. It reuses the object of a closed connection, so a `sql` from `reserve()` would send its next statement
 * to another caller's session, where it commits. `reserve()` also loses callers and connections when a connection closes.
 * So a connection is taken as `sql.begin` takes it: by a query with `onexecute`. ./version-3-reserve.ts saves that query from then on.
 *
 * @module
 */

import { isError, memberOf } from '../../../shared/unknown-values.ts'
import { sqlState } from '../postgres/connection/classify.ts'
import { isConnectionLoss } from '../postgres/transaction/failure.ts'
import {
  driverError,
  type End,
  type Link,
  type Query,
  type Rows,
  type Sql,
  UNKNOWN,
  type Version,
} from './driver-types.ts'
import { destroy, executeWithoutDelay } from './hidden-socket.ts'
import { type Connection, sessions, watch } from './version-3-reserve.ts'

/** The driver writes at once when it has this many bytes. */
const FLUSH_BYTES = 1_024
const padded = (text: string) => text.padEnd(FLUSH_BYTES)
/**
 * A work ends in an immediate, and the driver would write in the next one. If the socket closes in between, older releases keep
 * the bytes, and cannot open this connection again for minutes. So these texts are padded.
 */
const AT_ONCE = new Map(['commit', 'rollback'].map((text) => [text, padded(text)]))
const ENDS: readonly string[] = [...AT_ONCE.values()]
const BEGIN = /^begin\b/i

const ignored = () => {}
/** Otherwise the driver would spend a round trip on asking for the types of the values. */
const OWN: PropertyDescriptorMap = { describeFirst: { get: () => false, set: ignored } }
/** One getter for all twins: a closure would give each a hidden class of its own. */
const TWIN: PropertyDescriptorMap = {
  origin: {
    get(this: object) {
      return memberOf(this, 'of', 'origin')
    },
  },
}
/** The driver sends an outdated prepared statement again after those that follow it, so possibly after ROLLBACK. */
const NEVER_AGAIN: PropertyDescriptorMap = {
  retried: {
    get: ignored,
    set(this: Query, error: Error) {
      this.cancelled = true
      this.reject(error)
    },
  },
}

/** The pool's queue of idle connections, once we have taken one from it. */
const idleOnes = new WeakMap<Sql, Connection['queue']>()

export const version3: Version = {
  major: 3,
  take,
  sessions,
  idleCount: (sql) => idleOnes.get(sql)?.length ?? 0,
  build(query, sql) {
    const values: unknown[] = []
    const types: (number | undefined)[] = []
    const text = stringify(query, values, types, sql)
    const typed = () => values.map((value, at) => (types[at] === undefined ? value : sql.typed(value, types[at])))
    const twin = (on: Sql, sent: string) =>
      Object.defineProperties(Object.assign(on.unsafe(sent, query.tagged ? typed() : query.args), { of: query }), TWIN)
    return { query, text, values: query.tagged ? values : query.args, twin }
  },
  own(on, text, values, isPrepared) {
    const typed = values.map((value) => on.typed(value, UNKNOWN))
    // BEGIN and COMMIT must not fail because a pooler has lost their names.
    const query = on.unsafe(AT_ONCE.get(text) ?? text, typed, { prepare: isPrepared, simple: values.length === 0 })
    return Object.defineProperties(query, OWN)
  },
}

/** As the driver does it when it sends a query. Values that no helper has typed get no type here. */
function stringify(query: Query, values: unknown[], types: (number | undefined)[], sql: Sql): string {
  const isQuery = (part: unknown): part is Query => part instanceof query.constructor
  const piece = (before: string, part: unknown): string => {
    if (isQuery(part)) return stringify(part, values, types, sql)
    if (Array.isArray(part) && isQuery(part[0])) return part.map((one) => ` ${piece('', one)}`).join('')
    const helper = part as { build(...args: unknown[]): unknown; readonly value: string }
    // Helpers, identifiers and typed values throw if they are awaited. No other value has `then`.
    if (typeof memberOf(part, 'then') === 'function' && !('array' in helper)) {
      if ('first' in helper) return String(helper.build(before, values, types, sql.options))
      if (Object.hasOwn(helper, 'value')) return helper.value
    }
    values.push(part)
    return `$${types.push(undefined)}`
  }
  return query.strings.reduce((text, next, at) => text + piece(text, query.args[at - 1]) + next)
}

function take(sql: Sql): Promise<Link> {
  return new Promise((resolve, reject) => {
    let link: Link3 | undefined
    let isGiven = false
    let hasWaited = false
    const probe = emptyQuery(sql, '', (error) => {
      if (link !== undefined && error === null) return resolve(link)
      if (link !== undefined && !isGiven) link.cut(error ?? undefined)
      // The driver skips `onexecute` on a crowded connection, and reports the last error of a closed session to the next one.
      const isOld = sqlState(error) !== undefined && Boolean(memberOf(error, 'query'))
      if (link === undefined && (error === null || isOld)) resolve(take(sql))
      else reject(error ?? givenUp())
    })
    const hold = (connection: Connection, isFree: boolean, isIdle: boolean) => {
      link = new Link3(sql, connection, isIdle)
      if (isFree && !hasWaited) idleOnes.set(sql, connection.queue)
      // Queries of the application that are still in flight must end before our time limits begin.
      isGiven = isFree
      if (isGiven) resolve(link)
      return link
    }
    probe.options['onexecute'] = (connection: Connection) => {
      watch(sql, connection)
      hold(connection, probe.active, false)
    }
    probe.options['onoffer'] = (connection: Connection, isIdle: boolean) => {
      const held = hold(connection, isIdle, isIdle)
      if (!isIdle) held.taker = { resolve, reject }
    }
    probe.handler(probe)
    hasWaited = true
  })
}

class Link3 implements Link {
  readonly sql: Sql
  /** Known only after a COMMIT. */
  status: string | undefined
  /** Waits until the application's queries on this connection are answered. */
  taker: { resolve(link: Link): void; reject(error: Error): void } | undefined
  readonly #connection: Connection
  readonly #queued: Query[] = []
  readonly #unanswered = new Set<Query>()
  #isIdle: boolean
  #hasBegun = false
  #isFull = false
  #isReleased = false
  /** Set when the connection is no longer ours. An error for each release would cost its stack trace. */
  #lostBy: Error | 'returned' | undefined

  constructor(sql: Sql, connection: Connection, isIdle: boolean) {
    this.sql = sql
    this.#isIdle = isIdle
    this.#connection = connection
    const ready = () => {
      this.#isIdle = true
      this.#isFull = false
      this.taker?.resolve(this)
      this.taker = undefined
      this.#next()
    }
    connection.reserved = Object.assign(ready, { release: true } as const)
    connection.onclose = (error) => {
      this.#lose(error)
      // Otherwise unanswered queries would get the answers of the next session, and a pending `sql.end()` would wait forever.
      connection.terminate()
    }
  }

  send(query: Query, end: End<Rows>): void {
    if (this.#lostBy !== undefined || this.#isReleased) return end(this.#refusal)
    this.status = query.strings[0] === AT_ONCE.get('commit') ? 'I' : undefined
    this.#unanswered.add(query)
    let copying: { destroy(error: Error): void } | undefined
    void settleBy(Object.defineProperties(query, NEVER_AGAIN), (error, answer) => {
      const isFirst = this.#unanswered.delete(query)
      if (error !== null) this.#noticeLoss(error)
      if (isFirst) end(error, answer)
      // An error at the end of a COPY does not reach its stream.
      else if (error !== null) copying?.destroy(error)
      if (query.streaming === true && memberOf(answer, 'destroy') !== undefined) copying = answer as never
    })
    this.#queued.push(query)
    this.#next()
  }

  /** Each has a Sync of its own. After an error the others fail with 25P02, and COMMIT rolls back. */
  sendAll(queries: readonly Query[], end: End<readonly Rows[]>): void {
    const answers: Rows[] = []
    let failure: Error | null = null
    let left = queries.length
    for (const query of queries) {
      this.send(query, (error, answer) => {
        failure ??= error
        if (answer !== undefined) answers.push(answer)
        left -= 1
        if (left === 0) end(failure, answers)
      })
    }
  }

  release(): void {
    this.#isReleased = true
    this.#next()
  }

  cut(reason = givenUp()): void {
    if (this.#lostBy !== undefined) return
    this.#lose(reason)
    // The socket is gone already, so a write would throw.
    if (memberOf(reason, 'code') === 'CONNECTION_CLOSED') return
    // Unwritten bytes would stay in the driver, and break the next session of this object.
    this.#connection.execute(emptyQuery(this.sql, ' '.repeat(FLUSH_BYTES), ignored))
    destroy(this.#connection)
  }

  get #refusal(): Error {
    return isError(this.#lostBy) ? this.#lostBy : givenUp()
  }

  #next(): void {
    while (this.#lostBy === undefined && !this.#isFull) {
      const query = this.#queued[0]
      // Early releases of 3.4 would fail the query in flight instead of this one, and then mix up the answers.
      if (query === undefined || (!this.#isIdle && query.args.includes(undefined))) break
      // Outside a transaction, a pooler may give the session away at each answer.
      if (!this.#isIdle && !this.#hasBegun) break
      this.#queued.shift()
      if (query.cancelled) continue
      const text = query.strings[0] ?? ''
      const isEnd = ENDS.includes(text)
      const isBegin = !this.#hasBegun && BEGIN.test(text)
      this.#hasBegun = isBegin || (this.#hasBegun && !isEnd)
      // Only a write at once shows the socket, which must be known before a statement of the application can hang.
      const showsSocket = isBegin && this.#connection.session === undefined
      if (showsSocket) query.strings = [padded(text)]
      const isAtOnce = isEnd || showsSocket
      this.#isIdle = false
      this.#isFull = !(isAtOnce ? executeWithoutDelay(this.#connection, query) : this.#connection.execute(query))
    }
    if (this.#lostBy !== undefined || !this.#isReleased || this.#queued.length > 0) return
    this.#lostBy = 'returned'
    this.#connection.reserved = null
    this.#connection.onclose = null
    // Only an answer makes the driver return a connection to its pool.
    if (this.#isIdle) this.#connection.execute(emptyQuery(this.sql, '', ignored))
  }

  /** The driver rejects queries before it calls `onclose`, and would keep a query that is sent in between for the next session. */
  #noticeLoss(error: Error): void {
    if (sqlState(error) === undefined && isConnectionLoss(error)) this.cut(error)
  }

  #lose(error: Error): void {
    this.#lostBy ??= error
    this.taker?.reject(error)
    for (const query of this.#unanswered) query.reject(error)
  }
}

function emptyQuery(sql: Sql, spaces: string, end: End<Rows>): Query {
  let isOver = false
  // A new session settles the last query of the closed one again.
  return settleBy(sql.unsafe(spaces), (error) => {
    if (!isOver) end(error)
    isOver = true
  })
}

/** `end` is called inside the driver's handler, so a release there needs no further query. */
function settleBy(query: Query, end: End<Rows>): Query {
  const settle: End<Rows> = (error, answer) => {
    query.active = false
    end(error, answer)
  }
  query.executed = true
  query.resolve = (answer) => settle(null, answer as Rows)
  query.reject = (error) => settle(error as Error)
  return query
}

function givenUp(): Error {
  return driverError('CONNECTION_DESTROYED', 'The connection was given up')
}
