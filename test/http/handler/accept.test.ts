/** Jobs that a route accepts: who reads their results, and the resource that records name. */
import { randomBytes, randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { type EncryptionKeys, idempotency, operationStatus } from '../../../src/adapters/frameworks/fetch/index.ts'
import { EffectRefused } from '../../../src/domain/effect/refused-error.ts'
import type { LiveOp } from '../../../src/domain/job/step/op.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { referenceOfId } from '../../../src/domain/operation/opaque-url-reference.ts'
import type { AcceptedJob } from '../../../src/http/exchange.ts'
import { type RouteOptions } from '../../../src/http/options.ts'
import { References } from '../../../src/http/routes/operation-url-references.ts'
import { createOnce } from '../../../src/index.ts'
import { operationText } from '../../../tools/cli/list/operation.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'

const scope = () => 'acme'
const post = (key: string = randomUUID()) =>
  new Request('http://127.0.0.1/reports', { method: 'POST', headers: { 'idempotency-key': key } })

interface Setting {
  readonly handler?: (op: LiveOp<unknown>) => unknown
  readonly encryption?: EncryptionKeys | undefined
  /** Of createOnce. */
  readonly everywhere?: EncryptionKeys
  readonly route?: Omit<RouteOptions<Request>, 'scope' | 'operation'>
  readonly status?: number
}

function reports({ handler = () => 'figures', encryption, everywhere, route: options, status = 202 }: Setting = {}) {
  const store = memory()
  const once = createOnce({ store, quiet: true, encryption: everywhere })
  const kind = once.define('report', { handler: (op, _payload: null) => handler(op) as string, encryption })
  const route = idempotency(
    once,
    { scope, operation: 'POST /reports', statusPath: '/operations', ...options },
    async (_request, { accept }) => Response.json(await accept(kind, null), { status }),
  )
  const finished = async (): Promise<Request> => {
    const { location } = (await (await route(post())).json()) as { location: string }
    const worker = once.worker({ kinds: [kind] })
    await worker.start()
    await eventually(
      'the job is done',
      async () => (await once.admin.unfinished({ states: ['processing'] })).length === 0,
    )
    await worker.stop()
    return new Request(`http://127.0.0.1${location}`)
  }
  return { store, once, route, finished }
}

test('T3: the job of a route with authorizeReplay has no result in a status without it', async () => {
  const { once, finished } = reports({ route: { authorizeReplay: () => true } })
  const asked = await finished()
  expect(await (await operationStatus(once, { scope })(asked)).text()).not.toContain('figures')
  expect((await operationStatus(once, { scope, authorizeReplay: () => false })(asked)).status).toBe(403)
  expect(await (await operationStatus(once, { scope, authorizeReplay: () => true })(asked)).text()).toContain('figures')
})

test('R56: an encrypted result is read by a process that has its key, and left out by others', async () => {
  const encryption = { current: 'a', keys: { a: randomBytes(32) } }
  const { store, once, finished } = reports({ encryption })
  const asked = await finished()
  expect(await (await operationStatus(once, { scope })(asked)).json()).toMatchObject({ result: { body: 'figures' } })
  const without = await operationStatus(createOnce({ store }), { scope })(asked)
  expect(await without.json()).toEqual({ operation_ref: expect.any(String), state: 'completed' })
})

test("T16: the status of a job does not have the codes of a provider's refusal", async () => {
  const handler = () => Promise.reject(new EffectRefused('charge', { status: 402, codes: ['stolen_card'] }))
  const { once, finished } = reports({ handler })
  const text = await (await operationStatus(once, { scope })(await finished())).text()
  expect(text).toContain('"status":402')
  expect(text).not.toContain('stolen_card')
})

test('the reference of an accepted job names it for show and cancel, and its status then has the rejection', async () => {
  const { once, route } = reports()
  const act = { actor: 'ada', reason: 'the customer called' }
  const { operation_ref: id, location } = (await (await route(post())).json()) as AcceptedJob
  const shown = await once.admin.show({ id })
  expect(shown?.state).toBe('processing')
  // The form of earlier releases can be computed from scope and key.
  const plain = referenceOfId(String(shown?.id), undefined)
  for (const unknown of [plain, `op_2${'A'.repeat(22)}`]) {
    expect([await once.admin.show({ id: unknown }), await once.admin.cancel({ id: unknown }, act)]).toEqual([
      undefined,
      'notFound',
    ])
  }
  expect(await once.admin.cancel({ id }, act)).toBe('cancelled')
  const status = await operationStatus(once, { scope })(new Request(`http://127.0.0.1${location}`))
  expect(await status.json()).toMatchObject({
    state: 'completed',
    result: { status: 422, body: { code: 'CANCELLED' } },
  })
})

test('T3: the status never has the outcome of an operation that no route has accepted', async () => {
  const { once } = reports()
  await once.transaction({ scope: ['acme', 'payroll'], key: 'payroll:7', payload: null }, () => 'figures')
  const ref = (await References.read(engineOf('test', once))).of(identify(['acme', 'payroll'], 'payroll:7').id)
  const answer = await operationStatus(once, { scope })(new Request(`http://127.0.0.1/operations/${ref}`))
  expect(await answer.text()).not.toContain('figures')
})

test('I1: a request that fails after accept leaves no job, and accept without statusPath names the option', async () => {
  const { once, route } = reports({ status: 500 })
  await route(post())
  expect(await once.admin.unfinished({ states: ['processing'] })).toEqual([])
  await expect(reports({ route: { statusPath: undefined } }).route(post())).rejects.toThrow(
    'needs the option statusPath',
  )
})

test.each([undefined, { current: 'a', keys: { a: randomBytes(32) } }])(
  'R53: the status of a job has the resource that its step has named (%#)',
  async (encryption) => {
    const { once, finished } = reports({ handler: (op) => op.resource('/reports/7'), encryption })
    const status = await operationStatus(once, { scope })(await finished())
    expect(await status.json()).toMatchObject({ state: 'completed', resource: '/reports/7' })
  },
)

test('R53: show has the resource of a route, of a transaction, and of a run that is unfinished', async () => {
  const { once } = reports()
  const key = randomUUID()
  const located = () => new Response(null, { status: 201, headers: { location: '/orders/1' } })
  await idempotency(once, { scope, operation: 'route' }, located)(post(key))
  await once.transaction({ scope: ['acme', 'transaction'], key, payload: null }, () => ({ resource: '/orders/2' }))
  const failing = once.run({ scope: ['acme', 'run'], key, payload: null }, async (op) => {
    await op.resource('/orders/3')
    throw new Error('crash')
  })
  await expect(failing).rejects.toThrow('crash')
  const shown = await Promise.all(
    ['route', 'transaction', 'run'].map((name) => once.admin.show({ scope: ['acme', name], key })),
  )
  expect(shown.map((one) => one?.resource)).toEqual(['/orders/1', '/orders/2', '/orders/3'])
  expect(shown.map((one) => one && operationText(one, { entries: [], next: [], unrecorded: [] })).join('\n')).toMatch(
    /^Resource +\/orders\/3$/m,
  )
})

test("R53: the record of a route with mode: 'run' names the resource of its step, and a rolled-back one names none", async () => {
  const { once } = reports()
  const lateAnswer = async (mode: 'run' | 'atomic', status: number) => {
    const route = idempotency(
      once,
      { scope, operation: mode, mode, keepResponse: false },
      async (_request, context) => {
        await context.resource('/orders/7')
        return new Response(null, { status })
      },
    )
    const key = randomUUID()
    await route(post(key))
    return ((await (await route(post(key))).json()) as { resource?: string }).resource
  }
  expect([await lateAnswer('run', 201), await lateAnswer('atomic', 409)]).toEqual(['/orders/7', undefined])
})

test('R53, R56: with encryption of createOnce, results and resources need the key, and erase removes them', async () => {
  const { store, once, finished } = reports({ everywhere: { current: 'a', keys: { a: randomBytes(32) } } })
  const asked = await finished()
  const operation = { scope: ['acme', 'run'], key: randomUUID() }
  await once.run({ ...operation, payload: null }, (op) => op.resource('/orders/3'))
  const readBy = async (reader: typeof once) => [
    (await (await operationStatus(reader, { scope })(asked)).text()).includes('figures'),
    (await reader.admin.show(operation))?.resource,
  ]
  expect(await readBy(once)).toEqual([true, '/orders/3'])
  expect(await readBy(createOnce({ store, quiet: true }))).toEqual([false, undefined])
  await once.admin.erase({ scope: 'acme' }, { actor: 'ann', reason: 'test' })
  expect(await readBy(once)).toEqual([false, undefined])
})
