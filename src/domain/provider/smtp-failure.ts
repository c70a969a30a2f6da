/**
 * SMTP failure: the meaning of a server's reply in an error of Nodemailer. Pure.
 *
 * After a 4xx or a 5xx the server has not taken the mail (RFC 5321, section 4.2.1).
 *
 * @module
 */

import { memberOf } from '../../shared/unknown-values.ts'
import { textAt } from './error-members.ts'

const REPLY = /^[45]\d\d\b/
/** Enhanced codes (RFC 3463) for the recipient's address or mailbox, and for the size or the content. */
const OF_MAIL = /^\d+[ -]5\.(1\.([1-6]|10)|2\.[1-3]|3\.4|6\.\d+)\b/
/** The login (RFC 4954, section 6), a policy, a quota or the sender. Many servers send no enhanced code, or only 5.0.0. */
const OF_ACCOUNT =
  /^53|^\d+[ -]5\.(7\.\d+|4\.5|1\.(7|8|90))\b|authenticat|relay|sender|sending|from address|not verified|quota|limit exceeded|rate limit/i
/** Microsoft 365 checks the sender's mailbox and rights in this stage, and reports them with the codes of a recipient's. */
const OF_SUBMISSION = /^(?!.*(size|MaxSubmission|recipient)).*STOREDRV\.Submission/is
/** A word in an address says nothing about the cause. */
const ADDRESS = /[^\s@]{1,64}@\S+/g
/** Nodemailer refuses an address or a size itself. Its other errors with the command `API` have not completed a mail either. */
const OF_OWN_CHECK: ReadonlySet<string> = new Set(['EENVELOPE', 'EMESSAGE'])
/** Nodemailer gives these the code of a time-out in the middle of a mail. */
const BEFORE_GREETING = /^(Connection timeout|Greeting never received)/

/**
 * Only a 5xx to a recipient or to the content can be about this mail. But servers report trouble with the account there too: Postfix
 * delays its refusal of a client or a sender until the recipient, and Gmail answers the content when the day's quota is used.
 */
export function smtpFailureOf(thrown: unknown): { kind: 'refused' | 'transient'; code?: string } | undefined {
  const command = memberOf(thrown, 'command')
  const response = textAt(thrown, 'response')
  const reply = REPLY.exec(response)?.[0]
  if (reply === undefined || memberOf(thrown, 'responseCode') !== Number(reply)) {
    const isOwnCheck = command === 'API' || command === 'MAIL FROM'
    if (isOwnCheck && OF_OWN_CHECK.has(textAt(thrown, 'code'))) return { kind: 'refused' }
    const isUnsent = command === 'API' || (command === 'CONN' && BEFORE_GREETING.test(textAt(thrown, 'message')))
    return isUnsent ? { kind: 'transient' } : undefined
  }
  const words = response.replace(ADDRESS, '')
  const isOfMail = !OF_SUBMISSION.test(words) && (OF_MAIL.test(response) || !OF_ACCOUNT.test(words))
  const isFinal = reply.startsWith('5') && isOfMail && (command === 'RCPT TO' || command === 'DATA')
  return { kind: isFinal ? 'refused' : 'transient', code: `SMTP_${reply}` }
}
