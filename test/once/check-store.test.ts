/** The stores that `createOnce` takes: the application's own, and those of this package, also behind a wrapper. */
import { randomBytes } from 'node:crypto'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { describe, expect, test } from 'vitest'
import { logged } from '../../examples/own-store/wrap.ts'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { withOverrides } from '../../src/shared/with-overrides.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { bareStore } from '../support/scenes/partial-store.ts'

const start = (store: object) => () => createOnce({ store: store as never, quiet: true })
const refusal = (text: string) => expect.objectContaining({ name: 'TypeError', message: expect.stringContaining(text) })

describe('a store of the application', () => {
  test.each(['jobs', 'inspector', 'eraser', 'repairs'])('is refused if it brings its own %s', (part) => {
    expect(start({ ...bareStore(), [part]: {} })).toThrow(refusal(`the store "bare" brings its own ${part},`))
  })

  test.each([
    ['operations', 'openGuarded'],
    ['inbox', 'firstContent'],
    ['outbox', 'lanes'],
    ['progress', 'schedules'],
  ] as const)('is refused if its part %s lacks %s', (part, member) => {
    const whole = memory()
    expect(start({ ...bareStore(), [part]: whole[part] })).not.toThrow()
    const store = { ...bareStore(), [part]: withOverrides<object>(whole[part], { [member]: undefined }) }
    expect(start(store)).toThrow(new TypeError(`createOnce: the store "bare" lacks ${part}.${member}`))
  })

  test('is refused without check', () => {
    expect(start({ ...bareStore(), check: undefined })).toThrow(refusal('lacks check'))
  })
})

describe('a store of this package', () => {
  test.each([
    ['memory', () => memory()],
    ['postgres', () => postgres(new pg.Pool({ connectionString: 'postgres://nobody@127.0.0.1:1/none' }))],
    ['mongodb', () => mongodb(new MongoClient('mongodb://127.0.0.1:1').db('none'))],
  ])('%s may be spread and wrapped, but not be given other jobs', (_, open) => {
    const store = open()
    expect(start({ ...store })).not.toThrow()
    expect(start({ ...store, jobs: logged(store.jobs, () => {}) })).not.toThrow()
    expect(start({ ...store, jobs: { claim() {} } })).toThrow(refusal('brings its own jobs,'))
  })

  test('is refused if a spread has lost the methods of a part', () => {
    const store = memory()
    expect(start({ ...store, jobs: { ...store.jobs } })).toThrow(refusal('put a Proxy around the part'))
    expect(start({ ...store, inbox: { ...store.inbox } })).toThrow(refusal('inbox.openGuarded'))
  })

  test.each([
    ['in plain text', {}],
    ['with encryption', { encryption: { current: 'k1', keys: { k1: randomBytes(32) } } }],
  ])('runs its jobs through a wrapper, %s', async (_, options) => {
    const store = memory()
    const called: string[] = []
    const jobs = logged(store.jobs, (method) => called.push(method))
    const once = createOnce({ store: { ...store, jobs }, ...options })
    const outcome = await once.run({ scope: 'shop', key: 'order-8812', payload: null }, () => 'done')
    expect([outcome, called]).toMatchObject([{ value: 'done' }, expect.arrayContaining(['claim', 'complete'])])
  })
})
