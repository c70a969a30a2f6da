import { expect, test } from 'vitest'
import { z } from 'zod'
import { createOnce, InvalidPayload } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { ACT, DOWN } from './cancel/cancel.cases.ts'

type User = { id: number; company: string }

const ADA = { id: 7, company: 'acme' }
const BY_ID = { key: (user: User) => user.id, handler: () => 'done' }
const BY_TENANT = { ...BY_ID, scope: (user: User) => user.company }
const open = () => createOnce({ store: memory(), weakKeys: 'refuse', quiet: true })

test('each kind has one job for a key, which may be a small number', async () => {
  const once = open()
  const [welcome, index] = [once.define('welcome', BY_ID), once.define('index', BY_ID)]
  expect([await welcome.add(ADA), await welcome.add(ADA), await index.add(ADA)]).toEqual([
    'started',
    'exists',
    'started',
  ])
  await expect(index.add({ ...ADA, company: 'globex' })).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
  expect(await index.add({ ...ADA, company: 'globex' }, { whenExists: 'replace' })).toBe('replaced')
  expect([await welcome.cancel(7), await index.signal('7', 'go', 1)]).toEqual(['cancelled', 'early'])
})

test('each tenant has its own keys, and search and erase find its jobs', async () => {
  const once = open()
  const kind = once.define('welcome', BY_TENANT)
  const [ours, theirs] = [kind.job(ADA), kind.job({ ...ADA, company: 'globex' })]
  await kind.startMany([ours, theirs])
  expect((await once.admin.jobs({ scope: 'acme' })).jobs).toHaveLength(1)
  expect(await kind.cancel({ tenant: 'globex', key: 7 })).toBe('cancelled')
  expect([(await kind.run(ours)).value, await kind.cancel(ours)]).toEqual(['done', 'decided'])
  await once.admin.erase({ scope: 'acme' }, ACT)
  await expect(kind.run(ours)).rejects.toMatchObject({ code: 'ERASED' })
  expect((await kind.run(theirs)).state).toBe('rejected')
})

test('add commits and rolls back with a guarded transaction, also without await', async () => {
  const once = open()
  const kind = once.define('welcome', BY_ID)
  const signUp = { scope: 'users', key: 'ada', payload: null }
  await expect(once.transaction(signUp, () => kind.add(ADA).then(() => Promise.reject(DOWN)))).rejects.toBe(DOWN)
  expect(await kind.cancel(7)).toBe('notFound')
  await once.transaction(signUp, () => void kind.add(ADA))
  expect(await kind.add(ADA)).toBe('exists')
})

test.for(['acme', BY_TENANT.scope])(
  'with exactScope, add finds the job of an earlier start (%#)',
  async (exactScope) => {
    const once = open()
    await once.define('welcome', { handler: BY_ID.handler }).run({ scope: 'acme', key: 'welcome:7', payload: ADA })
    const kind = once.define('welcome', { ...BY_ID, key: (user: User) => `welcome:${user.id}`, exactScope })
    expect(await kind.add(ADA)).toBe('exists')
  },
)

test('a reference that could only miss its job is refused', async () => {
  const once = open()
  const [plain, keyed] = [once.define('a', { handler() {} }), once.define('b', BY_ID)]
  const scoped = once.define('c', BY_TENANT)
  await expect(plain.cancel(ADA as never)).rejects.toThrow('not its payload')
  await expect(plain.cancel(7 as never)).rejects.toThrow('{ scope, key }')
  await expect(keyed.cancel({ tenant: 'acme', key: 7 })).rejects.toThrow('without a tenant')
  await expect(scoped.cancel(7)).rejects.toThrow('{ tenant, key }')
  await expect(scoped.cancel({ scope: 'acme', key: '7' })).rejects.toThrow('{ tenant, key }')
  await expect(scoped.add({ id: 7 } as User)).rejects.toThrow('needs a tenant')
  await expect(keyed.cancel(ADA as never)).rejects.toThrow('not its payload')
})

test.for([undefined, null, 1.5, 2 ** 53, {}])('%s is refused as a key', async (id) => {
  await expect(
    open()
      .define('a', BY_ID)
      .add({ ...ADA, id: id as never }),
  ).rejects.toThrow('a safe integer as key')
})

test('the schema reports a payload that has no key', async () => {
  const kind = open().define('a', { schema: z.object({ id: z.number() }), key: ({ id }) => id, handler() {} })
  for (const payload of [{}, undefined]) await expect(kind.add(payload as never)).rejects.toThrow(InvalidPayload)
})

test.for<[object, string]>([
  [{ key: 'id' }, 'function'],
  [{ scope: 'acme' }, 'function'],
  [{ exactScope: 'shop' }, 'scope or exactScope'],
])('%j fails in define', ([wrong, cure]) => {
  expect(() => open().define('a', { ...BY_TENANT, ...wrong })).toThrow(cure)
})
