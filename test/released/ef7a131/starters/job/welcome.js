import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'

export function openApp(pool, sendMail) {
  // #region job
  const once = createOnce({ store: postgres(pool) })

  const welcome = once.define('welcome', {
    key: (user) => user.id,
    async handler(op, user) {
      const request = { to: user.email, subject: 'Welcome' }
      await op.effect('send', { request, call: sendMail, delivery: 'keyed' })
    },
  })
  // #endregion

  return { once, welcome }
}
