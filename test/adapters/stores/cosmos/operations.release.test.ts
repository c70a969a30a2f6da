import { once as event } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { describe, expect, test } from 'vitest'
import { idempotency, onceOf } from '../../../../src/adapters/frameworks/express/index.ts'
import type { CosmosTx } from '../../../../src/adapters/stores/cosmos/index.ts'
import { rejected } from '../../../../src/index.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import { type Fault, failure, type Reply } from '../../../support/azure/cosmos/stand-in.ts'
import { type CosmosOnce, cosmosScene, isCommit, isRead, meeting } from '../../../support/scenes/cosmos.ts'

const PAY = { scope: 'pay', key: 'k-1', partition: 'o-1', payload: { cents: 5 } }
const counter = (count: number) => [{ id: 'counter', orderId: 'o-1', count }]

function run(once: CosmosOnce, key: string, work: (tx: CosmosTx) => unknown) {
  return once.transaction({ ...PAY, key }, async ({ tx }) => void (await work(tx)))
}

/** A patch has no etag, so only the record keeps it from being applied twice. */
async function counting(once: CosmosOnce) {
  await run(once, 'set-up', (tx) => tx.create({ id: 'counter', count: 0 }))
  const runs = { count: 0 }
  const pay = (on = once) =>
    on.transaction(PAY, ({ tx }) => {
      runs.count += 1
      tx.patch('counter', [{ op: 'incr', path: '/count', value: 1 }])
      return 'paid'
    })
  return { pay, runs }
}

test('I1: twelve concurrent duplicates all run, one commits, and all get its outcome', async (context) => {
  const { another, stored } = await cosmosScene(context)
  const meet = meeting(12)
  const outcomes = await Promise.all(
    Array.from({ length: 12 }, (_, index) =>
      another().transaction(PAY, async ({ tx }) => {
        await meet()
        tx.create({ id: `payment-${index}` })
        return index
      }),
    ),
  )
  const winner = outcomes.findIndex(({ replayed }) => !replayed)
  expect(outcomes).toMatchObject(outcomes.map((_, index) => ({ value: winner, replayed: index !== winner })))
  expect(await stored('o-1')).toEqual([{ id: `payment-${winner}`, orderId: 'o-1' }])
})

test('a repeat does not run, another payload is refused, and a rejection keeps no write', async (context) => {
  const { once, stored } = await cosmosScene(context)
  const { pay, runs } = await counting(once)
  await pay()
  expect(await pay()).toMatchObject({ value: 'paid', replayed: true })
  await expect(once.transaction({ ...PAY, payload: 6 }, () => {})).rejects.toMatchObject({
    code: 'IDEMPOTENCY_KEY_REUSED',
  })
  const refuse = () => once.transaction({ ...PAY, key: 'k-2' }, ({ tx }) => (tx.delete('counter'), rejected('no')))
  expect([await refuse(), await refuse()]).toMatchObject([{ replayed: false }, { replayed: true }])
  expect([runs.count, await stored('o-1')]).toEqual([1, counter(1)])
})

test('a 409 of one of the work’s documents is its failure, not a duplicate, and leaves nothing', async (context) => {
  const { once, stored } = await cosmosScene(context)
  await counting(once)
  const failing = run(once, 'k', (tx) => {
    tx.create({ id: 'new' })
    tx.create({ id: 'counter' })
  })
  await expect(failing).rejects.toMatchObject({ code: 409, message: expect.stringContaining('write 3') })
  await expect(run(once, 'k', (tx) => tx.delete('missing'))).rejects.toMatchObject({ code: 404 })
  expect(await stored('o-1')).toEqual(counter(0))
  expect(await run(once, 'k', () => {})).toMatchObject({ replayed: false })
})

test('sixteen callers that read and write one document all succeed, and no update is lost', async (context) => {
  const { once, stored } = await cosmosScene(context)
  const meet = meeting(16)
  await Promise.all(
    Array.from({ length: 16 }, (_, index) =>
      run(once, `k-${index}`, async (tx) => {
        const old = await tx.read<{ count: number }>('counter')
        await meet()
        tx.upsert({ id: 'counter', count: (old?.count ?? 0) + 1 })
      }),
    ),
  )
  expect(await stored('o-1')).toEqual(counter(16))
})

test.for<[string, (tx: CosmosTx) => void]>([
  ['replace', (tx) => tx.replace({ id: 'counter', count: -1 })],
  ['patch', (tx) => tx.patch('counter', [{ op: 'set', path: '/count', value: -1 }])],
  ['delete', (tx) => tx.delete('counter')],
])('a %s of a document that has changed since its read makes the work run again', async ([, write], context) => {
  const { once, database, stored } = await cosmosScene(context)
  await counting(once)
  await run(once, 'k', async (tx) => {
    if ((await tx.read('counter'))?.['count'] !== 0) return
    await database.orders.items.upsert({ id: 'counter', orderId: 'o-1', count: 7 })
    write(tx)
  })
  expect(await stored('o-1')).toEqual(counter(7))
})

test('a replace keeps the etag of a document that was read through the container', async (context) => {
  const { once, database, stored } = await cosmosScene(context)
  await counting(once)
  await run(once, 'k', async (tx) => {
    const [old] = await database.documents('o-1')
    if (old?.['count'] === 0) await database.orders.items.upsert({ id: 'counter', orderId: 'o-1', count: 7 })
    tx.replace({ ...old, id: 'counter', count: Number(old?.['count']) + 1 })
  })
  expect(await stored('o-1')).toEqual(counter(8))
})

test('a replace from an older read conflicts, although tx.read has seen the newest version', async (context) => {
  const { once, database, stored } = await cosmosScene(context)
  await counting(once)
  await run(once, 'k', async (tx) => {
    const [old] = await database.documents('o-1')
    if (old?.['count'] === 0) await database.orders.items.upsert({ id: 'counter', orderId: 'o-1', count: 7 })
    await tx.read('counter')
    tx.replace({ ...old, id: 'counter', count: Number(old?.['count']) + 1 })
  })
  expect(await stored('o-1')).toEqual(counter(8))
})

test('tx shows its own writes, copies its arguments, and fails after the end', async (context) => {
  const { once, stored } = await cosmosScene(context)
  let kept: CosmosTx | undefined
  const id = 'é 100% a&b'
  await run(once, 'k', async (tx) => {
    kept = tx
    const document = { id, count: 1 }
    tx.create(document)
    document.count = 2
    expect(await tx.read(id)).toEqual({ id, orderId: 'o-1', count: 1 })
    tx.patch(id, [{ op: 'incr', path: '/count', value: 2 }])
    await expect(tx.read(id)).rejects.toThrow('cannot follow a tx.patch')
  })
  await run(once, 'k-2', async (tx) => expect(await tx.read(id)).toMatchObject({ count: 3 }))
  expect(() => kept?.delete(id)).toThrow('NOT_A_TRANSACTION')
  expect(await stored('o-1')).toHaveLength(1)
})

test('the partition comes from the caller: a document of another one is refused, and so is a call without one', async (context) => {
  const { once, database } = await cosmosScene(context)
  await expect(run(once, 'k', (tx) => tx.create({ id: 'a', orderId: 'o-2' }))).rejects.toThrow("document's orderId")
  await expect(once.transaction({ ...PAY, partition: undefined }, () => {})).rejects.toThrow('needs partition')
  expect([await database.documents('o-1', 'ours'), await database.documents('o-2')]).toEqual([[], []])
})

test('input beyond a limit is refused by name, and input at the limit commits', async (context) => {
  const { once, database, stored } = await cosmosScene(context)
  const many = (count: number) => (tx: CosmosTx) => {
    for (let index = 0; index < count; index += 1) tx.create({ id: `d-${index}` })
  }
  const set = { op: 'set', path: '/a', value: 1 } as const
  const refused: [(tx: CosmosTx) => unknown, string][] = [
    [many(100), 'at most 100 writes'],
    [many(1_000), 'at most 100 writes'],
    [(tx) => tx.create({ id: 'a', text: 'é'.repeat(1_000_000) }), 'at most 2000000 bytes'],
    [(tx) => tx.create({ id: 'a', text: '\u2028'.repeat(400_000) }), 'at most 2000000 bytes'],
    [(tx) => tx.create({ id: 'é'.repeat(512) }), 'at most 1023 bytes'],
    ...['a/b', 'a\\b', 'a?b', 'a#b', 'a\n', 'a ', '..'].map((id): [(tx: CosmosTx) => unknown, string] => [
      (tx) => tx.read(id),
      'an id has no',
    ]),
    [(tx) => tx.delete(''), 'non-empty string'],
    [(tx) => tx.delete('effectively-once.record.1'), 'does not begin with'],
    [(tx) => tx.patch('a', Array(11).fill(set)), '1 to 10 operations'],
    [(tx) => tx.patch('a', [{ ...set, path: '/effectivelyOnce/token' }]), 'does not name'],
  ]
  for (const [work, words] of refused) {
    await expect(run(once, 'k', work), words).rejects.toMatchObject({
      name: 'TypeError',
      message: expect.stringContaining(words),
    })
  }
  await expect(once.transaction({ ...PAY, partition: 'é'.repeat(1_025) }, () => {})).rejects.toThrow(
    'at most 2048 bytes',
  )
  await expect(
    once.transaction(PAY, ({ tx, outbox }) => (many(99)(tx), outbox.add({ topic: 'order.paid', payload: null }))),
  ).rejects.toThrow('at most 100 writes')
  await expect(once.transaction(PAY, () => {}, { isolation: 'serializable' })).rejects.toThrow('no isolation')
  expect([await database.documents('o-1', 'ours'), await stored('o-1')]).toEqual([[], []])
  await run(once, 'k', many(99))
  await run(once, 'k-2', (tx) => tx.create({ id: 'x'.repeat(1_023), text: 'x'.repeat(1_990_000) }))
  expect(await stored('o-1')).toHaveLength(100)
})

test('an Express route stores its order once and replays its response, also with encryption', async (context) => {
  const key = Buffer.alloc(32, 7)
  const { once, database, stored } = await cosmosScene(context, { encryption: { current: 'a', keys: { a: key } } })
  const guard = idempotency(once, { scope: () => 'shop', partition: (request) => String(request.params['id']) })
  const app = express().post('/orders/:id', express.json(), guard, (request, response) => {
    onceOf(once, request).tx.create({ id: crypto.randomUUID() })
    response.status(201).json({ card: 'a secret' })
  })
  const server = app.listen(0, '127.0.0.1')
  await event(server, 'listening')
  context.onTestFinished(() => server.close().closeAllConnections())
  const post = async (body: string) => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': '"8e03978e-40d5-43e8-bc93-6894a57f9324"' }
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders/o-1`
    const response = await fetch(url, { method: 'POST', headers, body })
    return [response.status, await response.text()]
  }
  expect([await post('{}'), await post('{}')]).toEqual(Array(2).fill([201, '{"card":"a secret"}']))
  expect((await post('{"a":1}'))[0]).toBe(422)
  expect(await stored('o-1')).toHaveLength(1)
  const records = (await database.documents('o-1', 'ours')) as { effectivelyOnce: { response: { bytes: string } } }[]
  expect(records).toHaveLength(1)
  expect(JSON.stringify(records) + atob(records[0]?.effectivelyOnce.response.bytes ?? '')).not.toContain('a secret')
})

describe.skipIf(isRealAccount)('faults', () => {
  const after =
    (reply: Reply | 'cut'): Fault =>
    (apply) => (apply(), reply)
  const before =
    (reply: Reply | 'cut'): Fault =>
    () =>
      reply

  test.for<[string, Fault[]]>([
    ['429', [before(failure(429))]],
    ['449 twice', [before(failure(449)), before(failure(449))]],
    ['429 inside the batch', [before({ status: 207, body: [{ statusCode: 429 }, { statusCode: 424 }] })]],
    ['408 before the write', [before(failure(408))]],
    ['408 after the write', [after(failure(408))]],
    ['503 after the write', [after(failure(503))]],
    ['a cut before the write', [before('cut')]],
    ['a cut after the write', [after('cut')]],
    ['429, then a cut after the write', [before(failure(429)), after('cut')]],
    ['a 429 of a batch that was written', [after(failure(429))]],
  ])('I1: after %s the work has run and committed once', async ([, faults], context) => {
    const { once, database, stored } = await cosmosScene(context)
    const { pay, runs } = await counting(once)
    database.standIn.next(isCommit, ...faults)
    expect(await pay()).toMatchObject({ value: 'paid', replayed: false })
    expect([runs.count, await stored('o-1'), database.standIn.armed]).toEqual([1, counter(1), 0])
  })

  test('I1: a batch that arrives after its repeat changes nothing', async (context) => {
    const { once, database, stored } = await cosmosScene(context)
    const { pay } = await counting(once)
    let arrive = (): Reply => failure(500)
    database.standIn.next(isCommit, (apply) => {
      arrive = apply
      return failure(408)
    })
    await pay()
    expect(arrive()).toMatchObject({ status: 207, body: [{ statusCode: 409 }, { statusCode: 424 }] })
    expect(await stored('o-1')).toEqual(counter(1))
  })

  test('I1: a commit that is never answered is unresolved, and its late arrival is replayed', async (context) => {
    const { once, database, stored } = await cosmosScene(context)
    const { pay } = await counting(once)
    const late: (() => Reply)[] = []
    database.standIn.next(isCommit, ...Array<Fault>(12).fill((apply) => (late.push(apply), 'cut')))
    await expect(pay()).rejects.toMatchObject({ code: 'COMMIT_UNRESOLVED' })
    for (const arrive of late) arrive()
    expect(await pay()).toMatchObject({ value: 'paid', replayed: true })
    expect(await stored('o-1')).toEqual(counter(1))
  })

  test.for([
    [400, 400],
    [413, 413],
    [403, 'STORE_UNAVAILABLE'],
    [404, 'SCHEMA_MISSING'],
  ] as const)('a batch that the service refuses with %s is not sent again', async ([status, code], context) => {
    const { once, database, stored } = await cosmosScene(context)
    const { pay } = await counting(once)
    database.standIn.next(isCommit, before(failure(status)))
    await expect(pay()).rejects.toMatchObject({ code, message: expect.not.stringContaining('stand-in') })
    expect(await stored('o-1')).toEqual(counter(0))
  })

  test('a replica without the record lets a duplicate run, and the session of its 409 then finds the outcome', async (context) => {
    const { once, another, database, stored } = await cosmosScene(context)
    const { pay, runs } = await counting(once)
    const orders = database.standIn.container(database.orders)
    orders.replicaLsn = orders.lsn
    await pay()
    expect(await pay(another())).toMatchObject({ value: 'paid', replayed: true })
    orders.replicaLsn = undefined
    expect([runs.count, await stored('o-1')]).toEqual([2, counter(1)])
  })

  test('a 409 whose winner no read shows is busy, and the work does not run again', async (context) => {
    const { once, another, database } = await cosmosScene(context)
    const { pay, runs } = await counting(once)
    const orders = database.standIn.container(database.orders)
    orders.replicaLsn = orders.lsn
    await pay()
    database.standIn.next(isRead, ...Array<Fault>(50).fill((apply) => apply({ stale: true })))
    await expect(pay(another())).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    expect(runs.count).toBe(2)
  })

  test('a 404 of a replica that is behind the session does not count as a missing document', async (context) => {
    const { once, database } = await cosmosScene(context)
    await counting(once)
    database.standIn.next(({ id }) => id === 'counter', before(failure(404, 1002)))
    await expect(run(once, 'k', (tx) => tx.read('counter'))).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
  })

  test('I14: retention follows the clock of the service, which then deletes the record', async (context) => {
    const { once, database } = await cosmosScene(context)
    const call = () => once.transaction(PAY, () => {}, { retentionMs: 600_000 })
    await call()
    database.standIn.aheadMs = 300_000
    expect(await call()).toMatchObject({ replayed: true })
    database.standIn.aheadMs = 700_000
    expect(await call()).toMatchObject({ replayed: false })
    database.standIn.aheadMs = 86_400_000
    expect(await database.documents('o-1', 'ours')).toEqual([])
  })
})
