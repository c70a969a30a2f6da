import { expect, test } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { checkServers, serversOf } from '../../../tools/explore/options.ts'
import { Story } from '../../../tools/explore/story.ts'

const nothing = () => {}
const GOOD = { app: nothing, start: nothing, check: nothing }

test.for<[string, object]>([
  ['explore: unknown option "table" (did you mean "tables"?)', { table: '' }],
  ['explore app must be a function', { app: undefined }],
  ['explore check must be a function', { check: 1 }],
  ['explore provider must be a function', { provider: { url: 'http://127.0.0.1:1' } }],
  ['explore next must be a function', { next: {} }],
  ['explore tables must be of the type string or function', { tables: ['create table a ()'] }],
  ['explore expected must be an object of functions', { expected: [nothing] }],
  ['explore possible.cancel must be a function', { possible: { cancel: undefined } }],
  ['explore possible: "crash" is the name of a fault', { possible: { crash: nothing } }],
  [
    'explore possible: "paid" is the name of a fault or of another event',
    { expected: { paid: nothing }, possible: { paid: nothing } },
  ],
  ['explore expected: "is paid" must be one word', { expected: { 'is paid': nothing } }],
  ['explore decline.status must be a whole number', { decline: { body: {} } }],
  ['explore customers must be a whole number from 1 to 5', { customers: 6 }],
  ['explore processing: "charges" must be a path', { processing: { charges: nothing } }],
  ['explore faultsMax must be a whole number from 1 to 2', { faultsMax: 3 }],
  ['explore schedulesMax must be a whole number', { schedulesMax: 0 }],
  ['explore only takes the text of a failure', { only: 'crash' }],
  ['explore signal must be an AbortSignal', { signal: new AbortController() }],
])('%s', async ([message, options]) => {
  const error = await explore({ ...GOOD, ...options } as never).catch((thrown) => thrown)
  expect([error.name, error.message]).toEqual(['TypeError', expect.stringContaining(message)])
})

test.for([undefined, {}, { url: 'https://127.0.0.1:1' }, { stripe: { url: 'http://127.0.0.1:1' }, mails: [] }])(
  'the provider %j is refused',
  (provider) => {
    expect(() => checkServers(serversOf(provider as never))).toThrow('explore provider must return { url }')
  },
)

test('a story joins the steps of an attempt, counts repeats, and cuts the middle of a long one', () => {
  const story = new Story()
  story.step('pay', 'hold')
  story.step('pay', 'charge', 'in doubt')
  story.fault('the process crashes')
  for (const ms of [30_000, 500, 180_000]) {
    story.pass(ms)
    story.end('pay', 'failed')
  }
  expect(story.lines()).toEqual([
    'pay: hold, charge (in doubt)',
    '! the process crashes',
    '30 s later, pay: failed (3 times)',
  ])
  for (let number = 1; number <= 100; number++) story.tell(`event ${number}`)
  expect(story.lines().slice(11, 14)).toEqual(['event 9', '(79 more lines)', 'event 89'])
})
