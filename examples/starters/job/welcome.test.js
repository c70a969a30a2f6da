import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explore, fakeProvider } from 'effectively-once/testing'
import { resendMailer } from './resend.js'
import { openApp } from './welcome.js'

const USER_ID = '0b7e6c0e-5d0a-4c57-9f1e-3a2b8d4c6f10'

// #region test
test('after each crash and each lost response, the user has one mail', async () => {
  await explore({
    provider: () => fakeProvider(),
    app: ({ pool, provider }) => openApp(pool, resendMailer('re_test', provider.url)),
    start: ({ welcome }) => welcome.add({ id: USER_ID, email: 'user@example.com' }),
    check({ provider, faults }) {
      assert.equal(provider.effects().length, faults.includes('decline') ? 0 : 1)
    },
  })
})
// #endregion
