/**
 * Kill test: kills the server after the handler's last write, and compares all tables. Then it retries and repeats the request.
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import type { Session } from '../../probe/database.ts'
import type { Request } from '../../probe/request.ts'
import { type Attempt, send, succeeded } from '../../probe/send.ts'
import { type CliIo, UsageError } from '../io.ts'
import { Server } from './server.ts'
import { Tables } from './tables.ts'

export interface KillTestOptions {
  readonly start: string
  readonly request: Request
  readonly session: Session
  readonly schema: string
  readonly ignored: readonly string[]
  readonly waitMs: number
  /** Removes secrets from a text of the server. */
  readonly hide: (text: string) => string
  readonly io: CliIo
}

const LOOK_MS = 50
const ANSWER_CHARS = 200
const IGNORE = 'If a table may change, such as one of sessions, name it with --ignore'

export class KillTest {
  readonly #options: KillTestOptions
  #server: Server | undefined

  constructor(options: KillTestOptions) {
    this.#options = options
  }

  /** @throws {Error} The application has failed. @throws {UsageError} The test cannot tell. */
  async run(): Promise<void> {
    const { request, session, schema, ignored } = this.#options
    if (await this.#listens())
      throw new UsageError(`A server already listens at ${request.origin}. Stop it: the kill test starts its own`)
    try {
      await this.#start()
      const tables = await Tables.read(session, schema, ignored)
      await this.#kill(tables)
      await this.#start()
      await this.#repeat(tables, await this.#retry(tables))
    } finally {
      this.#server?.kill()
    }
  }

  async #kill(tables: Tables): Promise<void> {
    const changed = await tables.watch()
    const stored = await tables.watchRecords()
    await tables.hold()
    let answer: Attempt | undefined
    void this.#send().then((attempt) => {
      answer = attempt
    })
    const unheld =
      'No request was held between its writes and its commit. The route must write to one of your tables in this database, and have a guard in the default mode; test other routes with `drill`'
    await this.#until(unheld, async () => {
      const isHeld = await tables.holdsAny()
      if (answer === undefined || answer.status === 'timeout')
        return isHeld && ((await tables.holdsWriter()) || (await changed()).length > 0)
      if (!succeeded(answer))
        throw new UsageError(`The request failed with ${this.#text(answer)}. Give one that succeeds`)
      if ((await stored('unreadable')) > 0)
        throw new UsageError(
          'The request stored an encrypted record without a response, which the test cannot recognise. Run the server without `encryption`',
        )
      throw new Error(
        `The guard did not store this answer: ${this.#text(answer)}. Add a guard to the route, with a store on this database. For a webhook, send an event that has a handler, with "{id}" as its id`,
      )
    })
    this.#server?.kill()
    const survived =
      'The server survived the kill. Give --start a command that runs it in the foreground, outside of a container'
    await this.#until(survived, async () => !(await this.#listens()))
    await tables.endHeld()
    const kept = await changed()
    if (kept.length > 0)
      throw new Error(
        `These tables kept writes of the killed request: ${kept.join(', ')}. Their code uses a pool without guardedPool, or an ORM without joinPool. ${IGNORE}`,
      )
    if (!this.#options.ignored.includes('operation') && (await stored('job')) > 0)
      throw new Error(
        'A job was stored although the request was killed. Start it on the store of the guard. If it is started in outside() or by a schedule, add --ignore operation',
      )
    this.#options.io.out('killed: no table changed')
  }

  async #retry(tables: Tables): Promise<Attempt> {
    const changed = await tables.watch()
    const stored = await tables.watchRecords()
    const answer = await this.#send()
    if (!succeeded(answer)) throw new Error(`The retry failed with ${this.#text(answer)}`)
    if ((await stored('request')) > 1)
      throw new UsageError(
        'The request ran several guarded operations, so the kill may have come before its last write. Send one event only, and test a handler that calls another guarded route with `drill`',
      )
    const written = await changed()
    if (written.length === 0) throw new Error(`The retry got ${answer.status} and wrote nothing, so the work is lost`)
    this.#options.io.out(`retried: wrote to ${written.join(', ')}`)
    return answer
  }

  async #repeat(tables: Tables, first: Attempt): Promise<void> {
    const changed = await tables.watch()
    const answer = await this.#send()
    const written = await changed()
    if (written.length > 0) throw new Error(`The repeat wrote to ${written.join(', ')}. ${IGNORE}`)
    // The answer of a route with `keepResponse: false`.
    const isKnown = answer.status === 409 && answer.text.includes('result-unavailable')
    if (!isKnown && (!succeeded(answer) || answer.text !== first.text))
      throw new Error(`The repeat got ${this.#text(answer)} after ${this.#text(first)}`)
    this.#options.io.out(`repeated: ${isKnown ? 'known as completed' : 'same answer'}, no table changed`)
  }

  async #start(): Promise<void> {
    const { start, request, io, hide } = this.#options
    const server = new Server(start, io)
    this.#server = server
    await this.#until(`Nothing listens at ${request.origin}. Correct the port, or raise --wait`, async () => {
      const hasEnded = server.hasEnded
      if (await this.#listens()) return true
      if (hasEnded)
        throw new UsageError(`The command of --start ended without a server.\n${hide(server.output)}`.trim())
      return false
    })
  }

  async #listens(): Promise<boolean> {
    return (await this.#send({ ...this.#options.request, method: 'OPTIONS', body: undefined })).status !== 'refused'
  }

  #send(request = this.#options.request): Promise<Attempt> {
    return send(request, { timeoutMs: this.#options.waitMs, checksCertificate: false, signal: this.#options.io.signal })
  }

  async #until(otherwise: string, isReached: () => Promise<boolean>): Promise<void> {
    const { waitMs, io } = this.#options
    for (const endsAt = performance.now() + waitMs; !(await isReached()); await pause(LOOK_MS, io.signal)) {
      io.signal.throwIfAborted()
      if (performance.now() > endsAt) throw new UsageError(otherwise)
    }
  }

  #text({ status, text }: Attempt): string {
    return `${status} ${this.#options.hide(text).replaceAll(/\s+/g, ' ').slice(0, ANSWER_CHARS)}`.trim()
  }
}
