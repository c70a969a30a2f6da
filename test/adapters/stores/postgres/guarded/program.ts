/**
 * Runs the steps of a program on a pool, and records the answers. A step is skipped where docs/requests/orms.md or the
 * README of the store names a difference, so every list of steps is a valid program and shrinks freely.
 */
import type pg from 'pg'
import { SETTINGS, STATEMENTS, type Statement } from './statements.ts'

export const CALLS = {
  begin: 9,
  commit: 7,
  rollback: 2,
  'savepoint x': 2,
  'savepoint y': 1,
  'release x': 1,
  'rollback to x': 3,
  'rollback to y': 1,
  'release()': 2,
  'release(true)': 1,
  'clean and release()': 2,
} as const

/** The actor, and a key of `CALLS` or `STATEMENTS`. */
export type Step = readonly [who: 'a' | 'b' | 'c' | 'pool', what: string]

interface Client {
  readonly on: pg.PoolClient
  readonly tags: Map<string, number>
}

interface Transaction {
  readonly client: Client
  /** The count of commits at BEGIN, and at each savepoint. */
  readonly points: { readonly name: string; readonly commits: number }[]
  hasFailed: boolean
}

export class Program {
  readonly answers: string[] = []
  /** A rollback undid a commit of another client, or a COMMIT ended as a rollback. The guide lets the work fail then. */
  mayBeRefused = false
  readonly #pool: pg.Pool
  readonly #clients = new Map<string, Client>()
  readonly #open: Transaction[] = []
  #steps = 0
  #commits = 0
  #isLate = false
  /** Only client `a` has acted, and was not released. Only then does the guide promise its objects after the work. */
  #isAlone = true

  constructor(pool: pg.Pool) {
    this.#pool = pool
  }

  /** Ends with no transaction open. */
  async run(steps: readonly Step[]): Promise<void> {
    for (const step of steps) if (!this.mayBeRefused) await this.#step(step)
    for (let open = this.#open.at(-1); open !== undefined; open = this.#open.at(-1)) {
      await this.#end(open.client, open.hasFailed || this.mayBeRefused ? 'rollback' : 'commit')
    }
    for (const client of this.mayBeRefused ? [] : this.#clients.values()) await this.#ask(client.on, SETTINGS)
    this.#isLate = true
  }

  async releaseAll(cleans: boolean): Promise<void> {
    for (const who of this.#clients.keys()) await this.#release(who, cleans ? 'clean and release()' : 'release()')
  }

  async #step([who, what]: Step): Promise<void> {
    this.#steps += 1
    const known = this.#clients.get(who)
    // After the work, the pool hands out other connections than before.
    if (this.#isLate && known === undefined) return
    const innermost = this.#open.at(-1)
    if (innermost !== undefined && innermost.client !== known) {
      // Transactions of a work nest, and one that has failed after a savepoint blocks the connection.
      if (this.#open.some(({ client }) => client === known)) return
      if (innermost.hasFailed && innermost.points.length > 1) return
    }
    this.#isAlone &&= who === 'a' && !what.includes('release(')
    const statement = STATEMENTS[what]
    // After the work, another client may continue on this connection, and would see what it has not set itself.
    const isInherited = this.#isLate && what === 'release()' && this.#clients.size > 1
    if (what.includes('release(')) await this.#release(who, isInherited ? 'clean and release()' : what)
    else if (statement !== undefined) await this.#statement(who, statement)
    else if (who !== 'pool') await this.#control(await this.#connected(who), what)
  }

  async #statement(who: string, { call, follows, tag, writes, limit }: Statement): Promise<void> {
    const known = this.#clients.get(who)
    const last = follows === undefined ? 0 : known?.tags.get(follows)
    if (last === undefined || !this.#allows(limit, known)) return
    const client = who === 'pool' ? undefined : await this.#connected(who)
    const made = call(this.#steps, last)
    const [text, values] = typeof made === 'string' ? [made] : made
    if (!(await this.#ask(client?.on ?? this.#pool, text, values))) return this.#noteFailure(client)
    if (tag !== undefined) client?.tags.set(tag, this.#steps)
    if (writes === true && this.#transactionOf(client) === undefined) this.#commits += 1
  }

  #allows(limit: Statement['limit'], client: Client | undefined): boolean {
    const others = [...this.#clients.values()].filter((other) => other !== client)
    switch (limit) {
      case undefined:
        return true
      case 'deferred':
      case 'shared rows':
        return this.#open.every((open) => open.client === client)
      case 'shared objects':
        return !this.#isLate || this.#isAlone
      case 'discards objects':
        return !others.some(({ tags }) => tags.has('table') || tags.has('prepare'))
    }
  }

  async #control(client: Client, text: string): Promise<void> {
    const open = this.#transactionOf(client)
    if (text === 'commit' || text === 'rollback') return await this.#end(client, text)
    if (text === 'begin') {
      if (open?.hasFailed === true) return
      await this.#ask(client.on, text)
      if (open === undefined)
        this.#open.push({ client, points: [{ name: '', commits: this.#commits }], hasFailed: false })
      return
    }
    const name = text.slice(-1)
    const at = open?.points.findLastIndex((point) => point.name === name) ?? -1
    const goesBack = text.startsWith('rollback')
    if (goesBack && open !== undefined && at < 0) return
    if (!(await this.#ask(client.on, text)) || open === undefined) return this.#noteFailure(client)
    if (text.startsWith('savepoint')) open.points.push({ name, commits: this.#commits })
    else open.points.length = goesBack ? at + 1 : at
    if (goesBack) this.#noteRollback(open, at)
    open.hasFailed = false
  }

  async #end(client: Client, text: string): Promise<void> {
    const open = this.#transactionOf(client)
    const isAnswered = await this.#ask(client.on, text)
    if (open === undefined) return
    this.#open.pop()
    if (text === 'commit' && open.hasFailed) this.mayBeRefused = true
    else if (text === 'commit' && isAnswered) this.#commits += 1
    else this.#noteRollback(open, 0)
  }

  async #release(who: string, how: string): Promise<void> {
    const client = this.#clients.get(who)
    if (client === undefined) return
    const open = this.#transactionOf(client)
    if (open !== undefined && how !== 'release(true)') await this.#end(client, 'rollback')
    else if (open !== undefined) this.#noteRollback(this.#open.pop() ?? open, 0)
    if (how.startsWith('clean')) {
      const texts = this.#allows('discards objects', client) ? ['discard all'] : ['reset role', 'reset all']
      for (const text of texts) await this.#ask(client.on, text)
    }
    this.#clients.delete(who)
    client.on.release(how === 'release(true)')
  }

  #noteFailure(client: Client | undefined): void {
    const open = this.#transactionOf(client)
    if (open === undefined) return
    // Without a savepoint of the application, the guarded pool rolls back at once.
    if (open.points.length === 1) this.#noteRollback(open, 0)
    open.hasFailed = true
  }

  #noteRollback({ points }: Transaction, at: number): void {
    this.mayBeRefused ||= points[at]?.commits !== this.#commits
  }

  #transactionOf(client: Client | undefined): Transaction | undefined {
    return this.#open.find((open) => open.client === client)
  }

  async #connected(who: string): Promise<Client> {
    const client = this.#clients.get(who) ?? { on: await this.#pool.connect(), tags: new Map() }
    this.#clients.set(who, client)
    return client
  }

  /** Returns false after an error. If two constraints are broken, either may report. */
  async #ask(on: Pick<pg.Pool, 'query'>, text: string, values?: readonly unknown[]): Promise<boolean> {
    const answer = await on.query(text, values && [...values]).then(
      ({ command, rowCount, rows }) => `${command} ${rowCount} ${JSON.stringify(rows)}`,
      ({ code }: { readonly code: string }) => `error ${code.replace(/^235../, 'of a constraint')}`,
    )
    this.answers.push(`${text.slice(0, 40)}: ${answer}`)
    return !answer.startsWith('error')
  }
}
