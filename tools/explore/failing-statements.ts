/**
 * Failing statements: ends a statement as `statement_timeout` does. Unlike a conflict, that error reaches the handler.
 *
 * PGlite gets a message that it must refuse, so the transaction is really aborted. Only the error in its answer is replaced.
 *
 * @module
 */

import { frame, framesIn, textAt } from '../../src/adapters/stores/pglite/frame.ts'

const BODY_AT = 5
const REFUSED_QUERY = /* @__PURE__ */ frame('Q', 'explore_fails')
const REFUSED_BIND = /* @__PURE__ */ frame('B', '', 'explore_fails', /* @__PURE__ */ Buffer.alloc(6))
const TIMED_OUT = /* @__PURE__ */ frame(
  'E',
  'SERROR',
  'VERROR',
  'C57014',
  'Mcanceling statement due to statement timeout',
  '',
)

export class FailingStatements {
  /** By name. A prepared statement is sent without its text. */
  readonly #texts = new Map<string, string>()

  /** @param fails - Asked for the last statement of `messages`. Those before it are the package's, such as BEGIN. */
  async send(
    messages: Buffer,
    fails: (text: string) => boolean,
    send: (messages: Buffer) => Promise<Buffer>,
  ): Promise<Buffer> {
    const frames = framesIn(messages)
    let last: { readonly at: number; readonly text: string; readonly refused: Buffer } | undefined
    for (const [at, { type, bytes }] of frames.entries()) {
      if (!/[QPB]/.test(type)) continue
      const first = textAt(bytes, BODY_AT)
      const second = () => textAt(bytes, first.next).text
      if (type === 'P') this.#texts.set(first.text, second())
      else if (type === 'Q') last = { at, text: first.text, refused: REFUSED_QUERY }
      else last = { at, text: this.#texts.get(second()) ?? '', refused: REFUSED_BIND }
    }
    if (last === undefined || !fails(last.text)) return await send(messages)
    const answer = await send(Buffer.concat(frames.map(({ bytes }) => bytes).with(last.at, last.refused)))
    return Buffer.concat(
      framesIn(answer).map(({ type, bytes }) => (type === 'E' && bytes.includes('explore_fails') ? TIMED_OUT : bytes)),
    )
  }
}
