import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { createOperation } from 'effectively-once/client'
import { pglite } from 'effectively-once/pglite'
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
      if (['decline', 'throttle always'].includes(faults[0]) && credits === 20) {
        return assert.equal(text, undefined)
      }
      assert.equal(credits, 19)
      assert.ok([textOf('first'), textOf('second')].includes(text), text)
    },
    faultsMax: 1,
    signal,
  })
})

const FAILURES = {
  'an empty answer': { text: '' },
  'an answer of blanks': { text: ' \n' },
  'reasoning that uses up all tokens': { text: '', finish: 'length' },
  'half a sentence': { text: 'This is', finish: 'length' },
  'a filtered answer': { text: 'This is', finish: 'content_filter' },
  'a refusal of the model': { text: '', refusal: 'I cannot help with that.' },
  'an empty account (400)': { status: 400 },
  'an empty account (402)': { status: 402 },
  'a retired model': { status: 404 },
  'an overloaded provider': { status: 529 },
}

test('a failed provider costs the customer nothing', async (t) => {
  const pool = pglite()
  const models = {}
  const { once, app } = openApp(pool, models)
  await once.migrate()
  await pool.query(TABLES)
  await once.work()
  t.after(async () => {
    await once.close()
    await pool.end()
  })
  const credits = async () => (await pool.query('select credits from accounts')).rows[0].credits

  async function ask(path, providers) {
    for (const [name, failure] of Object.entries(providers)) {
      const provider = await standIn(name, failure)
      t.after(provider.stop)
      models[name] = modelOf(provider)
    }
    await pool.query('update accounts set credits = 20')
    const fetch = async (url, init) => app.request(url, init)
    const url = `http://127.0.0.1${path}`
    const { state, response } = await createOperation({ url, owner: null, body: QUESTION, fetch })()
    return { state, text: await response.text(), paid: 20 - (await credits()) }
  }

  for (const path of ['/answers', '/text']) {
    for (const [name, failure] of Object.entries(FAILURES)) {
      await t.test(`${path}: after ${name}, the second provider answers`, async () => {
        const text = path === '/text' ? textOf('second') : JSON.stringify(textOf('second'))
        const expected = { state: 'completed', text, paid: 1 }
        assert.deepEqual(await ask(path, { first: failure, second: {} }), expected)
      })
      await t.test(`${path}: after ${name} from both, the credit comes back`, async () => {
        const { state, paid } = await ask(path, { first: failure, second: failure })
        assert.deepEqual({ state, paid }, { state: 'refused', paid: 0 })
      })
    }
  }
})
