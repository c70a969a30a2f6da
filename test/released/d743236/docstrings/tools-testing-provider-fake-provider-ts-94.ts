
import assert from 'node:assert/strict'
import { fakeProvider } from 'effectively-once/testing'
const provider = await fakeProvider({ keys: 'stripe-v1' })
provider.fault({ kind: 'answerLost', reference: 'order-7' })
// ... the code under test charges order-7, and retries with the same key ...
assert.equal(provider.count('order-7'), 1)
await provider.stop()

export {}
