import { Resend } from 'resend'

/** Without `baseUrl`, the mail goes to Resend. */
export function resendMailer(apiKey, baseUrl) {
  // #region mailer
  const resend = new Resend(apiKey, { baseUrl }) // only a test sets baseUrl

  const sendMail = (mail, { idempotencyKey, signal }) =>
    resend.emails.send(mail, { idempotencyKey, signal })
  const mailer = { call: sendMail, delivery: 'keyed', keyLifetimeMs: { hours: 24 } }
  // #endregion

  return mailer
}
