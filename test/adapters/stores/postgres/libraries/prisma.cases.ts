/** Prisma 6 and 7 send calls of concurrent requests together. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { guardedPool, joinPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { libraries, type Prisma } from './library.ts'
import { failed, newOperation, observer, once, pool, run, url, written } from './stage.ts'

const { NativePrismaClient, PrismaClient, prismaOptions } = libraries
const unjoined = (on: object = pool) => new PrismaClient(prismaOptions(on))

class PrismaService extends PrismaClient {
  constructor() {
    super(prismaOptions(pool))
    joinPool(this, pool)
  }
}

/** Lets all callers continue in one tick. */
function barrier(callers: number): () => Promise<void> {
  const waiting: (() => void)[] = []
  return () =>
    new Promise((resolve) => {
      if (waiting.push(resolve) === callers) for (const resume of waiting.splice(0)) resume()
    })
}

export function prismaCases(): void {
  test.each<[string, () => Prisma]>([
    ['of a subclass', () => new PrismaService()],
    ['extended before joinPool', () => joinPool(unjoined().$extends({}), pool)],
    ['extended after joinPool', () => joinPool(unjoined(), pool).$extends({})],
  ])('%s keeps the calls of one tick in the transactions of their callers', async (_, make) => {
    const prisma = make()
    const together = barrier(4)
    const found: unknown[] = []
    const work = async (name: string) => {
      await prisma.written.create({ data: { name } })
      await together()
      found.push(await prisma.written.findUnique({ where: { name } }))
      await together()
      await prisma.$transaction([prisma.written.create({ data: { name: `${name}2` } })])
      if (name > 'b') throw failed
    }
    await Promise.allSettled([work('a'), ...['b', 'c', 'd'].map((name) => run(() => work(name)))])
    expect(found).not.toContain(null)
    expect(await written()).toEqual(['a', 'a2', 'b', 'b2'])
  })

  test('without joinPool is refused in a work, and works outside', async () => {
    const prisma = unjoined()
    const create = () => prisma.written.create({ data: { name: 'a' } })
    await expect(run(create)).rejects.toThrow('joinPool(prisma, pool)')
    await expect(run(() => prisma.$transaction([create()]))).rejects.toThrow('joinPool(prisma, pool)')
    await create()
    expect(await written()).toEqual(['a'])
  })

  test('on another pool or of an unknown version is refused by joinPool', () => {
    expect(() => joinPool(unjoined(observer), pool)).toThrow('new PrismaPg(pool)')
    expect(() => joinPool(unjoined({ connectionString: url }), pool)).toThrow('new PrismaPg(pool)')
    expect(() => joinPool({ $queryRawUnsafe() {} }, pool)).toThrow('version of Prisma')
  })

  test('with a native engine is refused by joinPool, and the error names the setting', async () => {
    // Prisma 7 has no such engine, so there a client only gets its name.
    const clients =
      NativePrismaClient === undefined
        ? [Object.assign(unjoined(), { _engine: { name: 'LibraryEngine' } })]
        : [new NativePrismaClient(prismaOptions(pool)), new NativePrismaClient({})]
    // The constructor begins to load the engine, which is not installed. Its rejection needs a handler.
    const loading = Promise.allSettled(clients.map(async (client) => '$connect' in client && (await client.$connect())))
    for (const client of clients) expect(() => joinPool(client, pool)).toThrow('engineType = "client"')
    await loading
  })

  test('uses a pool that is not an instance of its own pg.Pool', async () => {
    // The base class of pg.Pool fails `instanceof` as a second copy of pg does.
    const OtherPool = Object.getPrototypeOf(pg.Pool) as typeof pg.Pool
    // If the adapter took the pool for settings, it would still reach this server only.
    const other = guardedPool(Object.assign(new OtherPool({ connectionString: url }), { connectionString: url }))
    onTestFinished(() => other.end())
    expect(other).not.toBeInstanceOf(pg.Pool)
    const prisma = joinPool(unjoined(other), other)
    const work = createOnce({ store: postgres(other) }).transaction(newOperation(), async () => {
      await prisma.written.create({ data: { name: 'a' } })
      throw failed
    })
    await expect(work).rejects.toBe(failed)
    expect(await written()).toEqual([])
  })

  test('with an extension that writes through the outer client keeps no row of a failed work', async () => {
    const outer = new PrismaService()
    const create = async ({ args, query }: { args: object; query: (args: object) => Promise<unknown> }) => {
      await outer.written.create({ data: { name: 'audit' } })
      return await query(args)
    }
    const prisma = outer.$extends({ query: { written: { create } } })
    const save = () => prisma.$transaction((tx) => tx.written.create({ data: { name: 'user' } }))
    await expect(run(() => save().then(() => Promise.reject(failed)))).rejects.toBe(failed)
    expect(await written()).toEqual([])
    await run(save)
    expect(await written()).toEqual(['audit', 'user'])
  })

  test('whose transaction expires stores nothing, and the error names the limit', async () => {
    const prisma = new PrismaService()
    const untilExpired = async (tx: Prisma) => {
      for (let n = 0; n < 10_000; n++) await once.in(tx).outbox.add({ topic: 'order.created.v1', payload: n })
    }
    await expect(run(() => prisma.$transaction(untilExpired, { timeout: 50 }))).rejects.toThrow('timeout')
    expect((await observer.query('select from effectively_once.outbox')).rowCount).toBe(0)
  })
}
