/** A NestJS application and its tests, with real decorators. ts-jest checks the types and runs it as CommonJS. */
import { expect, jest, test } from '@jest/globals'
import { Controller, type ExecutionContext, Inject, Module, Post } from '@nestjs/common'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { Test } from '@nestjs/testing'
import { createOnce, type LiveOnce } from 'effectively-once'
import { IdempotencyModule, Idempotent, type LiveRouteContext, ONCE, OnceContext } from 'effectively-once/nestjs'
import { guardedPool, postgres } from 'effectively-once/postgres'
import type { Request } from 'express'
import { Pool, type PoolClient } from 'pg'

type SignedInRequest = Request & { user: { id: string } }

const signIn = {
  canActivate(context: ExecutionContext) {
    context.switchToHttp().getRequest<SignedInRequest>().user = { id: 'ada' }
    return true
  },
}

@Module({
  providers: [
    { provide: Pool, useFactory: () => guardedPool(new Pool({ connectionString: process.env.DATABASE_URL })) },
  ],
  exports: [Pool],
})
class DatabaseModule {
  constructor(readonly pool: Pool) {}

  onApplicationShutdown() {
    return this.pool.end()
  }
}

@Controller('orders')
@Idempotent({ authorizeReplay: (request: SignedInRequest) => request.user.id === 'ada' })
class OrdersController {
  constructor(
    readonly pool: Pool,
    @Inject(ONCE) readonly once: LiveOnce<PoolClient>,
  ) {}

  @Post()
  async create(@OnceContext() { tx }: LiveRouteContext<PoolClient>) {
    const sql = 'select txid_current() as id'
    return [(await tx.query(sql)).rows[0].id, (await this.pool.query(sql)).rows[0].id]
  }
}

@Controller('wrong')
class WrongController {
  @Post()
  @Idempotent({ waitMs: -1 })
  create() {
    return 'made'
  }
}

const imports = [
  DatabaseModule,
  IdempotencyModule.forRootAsync({
    imports: [DatabaseModule],
    inject: [Pool],
    useFactory: (pool: Pool) => ({
      once: createOnce({ store: postgres(pool, { schema: process.env.SCHEMA }) }),
      scope: (request: SignedInRequest) => request.user.id,
      migrate: true,
    }),
  }),
]

test.each([ExpressAdapter, FastifyAdapter])('%p: the handler runs once, in one transaction', async (Platform) => {
  const module = await Test.createTestingModule({ imports, controllers: [OrdersController] }).compile()
  const app = module.createNestApplication(new Platform()).useGlobalGuards(signIn)
  await app.listen(0, '127.0.0.1')
  const request = { method: 'POST', headers: { 'idempotency-key': Platform.name } }
  const order = async () => (await fetch(`${await app.getUrl()}/orders`, request)).text()
  const [first, repeat] = [await order(), await order()]
  await app.close()
  expect(first).toMatch(/^\[("\d+"),\1\]$/)
  expect(repeat).toBe(first)
  console.log('the application works')
})

test('a wrong option stops the start', async () => {
  const module = await Test.createTestingModule({ imports, controllers: [WrongController] }).compile()
  await expect(module.init()).rejects.toThrow('WrongController.create: waitMs')
  await module.get(Pool).end()
})

test('without the module a unit test passes, and a start is reported', async () => {
  const printed = jest.spyOn(console, 'error').mockImplementation(() => {})
  const module = await Test.createTestingModule({ controllers: [WrongController] }).compile()
  expect(module.get(WrongController).create()).toBe('made')
  expect(printed).not.toHaveBeenCalled()
  await module.init()
  expect(printed).toHaveBeenCalledWith(expect.stringContaining('protects nothing'))
})
