import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { explore } from 'effectively-once/testing'
import { openApp, TABLES } from './answers.js'
import { modelAt } from './model.js'
import { standIn, textOf } from './stand-in.js'

mock.method(console, 'error', () => {}) // Hono prints each error that explore causes

const QUESTION = { prompt: 'What do you do?' }
const modelOf = ({ url }) => modelAt({ baseURL: url, apiKey: 'none', model: 'stand-in' })
const options = {
  tables: TABLES,
  provider: async () => ({ first: await standIn('first'), second: await standIn('second') }),
  app: ({ pool, provider: { first, second } }) =>
    openApp(pool, { first: modelOf(first), second: modelOf(second) }),
}

test('a customer has one whole answer for one credit, or keeps the credit', async ({ signal }) => {
  // #region test
  await explore({
    ...options,
    start: ({ app }, _, { post }) =>
      post(app, '/answers', QUESTION, { 'idempotency-key': 'tap-1' }),
    possible: { stop: ({ app }, _, { post }) => post(app, '/answers/tap-1/stop') },
    async check({ query, outputs, faults }) {
      const [{ credits }] = await query('select credits from accounts')
      const text = outputs[0]?.values.map((value) => value.text ?? '').join('')
      const mayFail = ['stop', 'decline', 'throttle always'].includes(faults[0])
      if (mayFail && credits === 20) return
      assert.equal(credits, 19)
      assert.ok([textOf('first'), textOf('second')].includes(text), text)
    },
    signal,
  })
  // #endregion
})

test('the streamed route gives the whole text once, for one credit', async ({ signal }) => {
  let text
  await explore({
    ...options,
    async start({ app }, _, { post }) {
      const response = await post(app, '/text', QUESTION)
      text = response.ok ? await response.text() : undefined
      return response
    },
    async check({ query, faults }) {
      const [{ credits }] = await query('select credits from accounts')
      const expected = faults.includes('decline') ? [20, undefined] : [19, textOf('first')]
      assert.deepEqual([credits, text], expected)
    },
    faultsMax: 1,
    signal,
  })
})
