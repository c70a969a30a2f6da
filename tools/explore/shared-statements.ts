/**
 * Shared statements: each new process would prepare and plan the same statements again, which takes longer than running
 * them. So the package's statements are prepared once for all. The application's are not, because its tables may change.
 * The checks of the package's tables at each start take a quarter of a run, so they get their first answers again.
 *
 * @module
 */

import { frame, framesIn, textAt } from '../../src/adapters/stores/pglite/frame.ts'

/** Replaces a Parse that is not needed, because the client still waits for its ParseComplete. */
const PARSE_NOTHING = /* @__PURE__ */ frame('P', '', '', /* @__PURE__ */ Buffer.alloc(2))

export const OUR_LABEL = '/* effectively-once:'
const SHARED_NAME = 'explore_shared_'
const CHECK_OF_TABLES = /effectively-once:(migrate\.(session|look|applied)|indexes\.look|move\.look) /
const [STATEMENT, IDLE] = Buffer.from('SI')

type Send = (messages: Buffer) => Promise<Buffer>

/** For messages that have their shared names already. */
export const isOfPackage = (messages: Buffer): boolean => messages.includes(OUR_LABEL) || messages.includes(SHARED_NAME)

export class SharedStatements {
  /** The name in the session, by text and types. */
  readonly #prepared = new Map<string, string>()
  /** Undefined while the tables are being created. */
  #answers: Map<string, Buffer> | undefined
  #count = 0

  /** @returns `send` for one process. */
  around(send: Send): Send {
    const sendShared = this.#sharing(send)
    return async (messages) => {
      const text = messages.toString('latin1')
      const answer = this.#answers?.get(text) ?? (await sendShared(messages))
      // The last byte says that no transaction is open.
      if (CHECK_OF_TABLES.test(text) && answer.at(-1) === IDLE) this.#answers?.set(text, Buffer.from(answer))
      return answer
    }
  }

  /** Called when the package's tables are complete. */
  keepAnswers(): void {
    this.#answers = new Map()
  }

  #sharing(send: Send): Send {
    const names = new Map<string, string>()
    return async (messages) => {
      const added = new Map<string, string>()
      const frames = framesIn(messages).map(({ type, bytes }) => {
        // Bind begins with its portal, and Describe with a letter.
        const from = type === 'B' ? textAt(bytes, 5).next : type === 'D' ? 6 : 5
        if (!/[PBD]/.test(type) || (type === 'D' && bytes[5] !== STATEMENT)) return bytes
        const own = textAt(bytes, from)
        const rest = bytes.subarray(own.next)
        if (type === 'P') {
          const text = rest.toString('latin1')
          const known = this.#prepared.get(text)
          const name = known ?? (text.includes(OUR_LABEL) ? SHARED_NAME + ++this.#count : own.text)
          names.set(own.text, name)
          if (known !== undefined) return PARSE_NOTHING
          if (name !== own.text) added.set(text, name)
        }
        return frame(type, bytes.subarray(5, from), names.get(own.text) ?? own.text, rest)
      })
      const answer = await send(Buffer.concat(frames))
      // After an error it is not known which of them the server has prepared.
      if (added.size > 0 && framesIn(answer).every(({ type }) => type !== 'E')) {
        for (const [text, name] of added) this.#prepared.set(text, name)
      }
      return answer
    }
  }

  /** Called when the session has lost its prepared statements. */
  forget(): void {
    this.#prepared.clear()
    this.#answers = undefined
  }
}
