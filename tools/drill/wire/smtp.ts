/**
 * SMTP: the content of a mail is a step, and the server's reply to it is its answer. The commands around it change
 * nothing. No byte is held back.
 *
 * @module
 */

import type { Codec, Step } from './codec.ts'

/** FTP greets with 220 as well, so the client's first word decides. */
const HELLO = /^(EHLO|HELO|LHLO) /i
/** Encrypted or binary bytes follow these commands. */
const UNREADABLE = /^(STARTTLS|BDAT)\b/im
const TAIL_CHARS = 1_000

export const isSmtpGreeting = (bytes: Buffer): boolean => /^220[ -]/.test(bytes.toString('latin1', 0, 4))

/** @param other - Takes over when the connection cannot be read any more. */
export function smtpCodec(other: Codec): Codec {
  let state: 'greeting' | 'commands' | 'unreadable' = 'greeting'
  /** The text of the server since the client last spoke. */
  let reply = ''
  let mail: Step | undefined
  return {
    *fromClient(bytes) {
      if (state === 'commands' && /^354/m.test(reply)) {
        reply = ''
        mail = { kind: 'socket', label: 'send mail' }
        return yield { bytes, asks: mail }
      }
      reply = ''
      if (mail === undefined && state !== 'unreadable') {
        const text = bytes.toString('latin1')
        state = UNREADABLE.test(text) || (state === 'greeting' && !HELLO.test(text)) ? 'unreadable' : 'commands'
      }
      return state === 'unreadable' ? yield* other.fromClient(bytes) : yield { bytes }
    },
    *fromServer(bytes) {
      if (state === 'unreadable') return yield* other.fromServer(bytes)
      reply = `${reply}${bytes.toString('latin1')}`.slice(-TAIL_CHARS)
      const answers = mail
      mail = undefined
      if (answers !== undefined) {
        const failed = !reply.startsWith('2')
        answers.answer = { text: reply.slice(0, 3), failed, durable: !failed, inTransaction: false }
      }
      return yield { bytes, answers }
    },
  }
}
