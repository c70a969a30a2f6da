import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explore, fakeProvider } from 'effectively-once/testing'
import { openApp } from './welcome.js'

/** `fakeProvider` treats keys as a mail service does, but it wants an amount. */
function mailServiceAt(url) {
  return async (mail, { idempotencyKey, signal }) => {
    const headers = { 'idempotency-key': idempotencyKey }
    const body = JSON.stringify({ ...mail, amount: 1 })
    const response = await fetch(`${url}/mails`, { method: 'POST', headers, body, signal })
    return response.ok ? null : response
  }
}

// #region test
test('after each crash and each lost response, the user has one mail', async () => {
  await explore({
    provider: () => fakeProvider(),
    app: ({ pool, provider }) => openApp(pool, mailServiceAt(provider.url)),
    start: ({ welcome }) => welcome.add({ id: 7, email: 'user@example.com' }),
    check({ provider, faults }) {
      assert.equal(provider.effects().length, faults.includes('decline') ? 0 : 1)
    },
  })
})
// #endregion
