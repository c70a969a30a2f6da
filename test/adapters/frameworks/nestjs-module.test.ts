/** `IdempotencyModule` in an application with guards, interceptors, pipes and filters of its own. */
import 'reflect-metadata'
import { randomUUID } from 'node:crypto'
import {
  type ArgumentsHost,
  BadRequestException,
  Body,
  Controller,
  Delete,
  type ExecutionContext,
  Get,
  HttpException,
  type INestApplication,
  Module,
  type ModuleMetadata,
  type NestInterceptor,
  Post,
  Req,
  Scope,
  type Type,
  UploadedFile,
  UseInterceptors,
} from '@nestjs/common'
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE } from '@nestjs/core'
import { ExpressAdapter, FileInterceptor } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { Test } from '@nestjs/testing'
import pg from 'pg'
import { finalize, map, Subject, takeUntil, tap } from 'rxjs'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  IdempotencyModule,
  Idempotent,
  idempotencyForDecorated,
  type LiveRouteContext,
  ONCE,
  OnceContext,
} from '../../../src/adapters/frameworks/nestjs/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { freePort } from '../../../tools/services/postgres.ts'
import { consoleLines } from '../../support/console-lines.ts'
import { type Database, migratedDatabase } from '../../support/database.ts'
import { type Sent, send } from '../../support/http/client.ts'
import { Latch } from '../../support/http/latch.ts'

interface SignedIn {
  readonly user: { readonly id: string }
}

type Handler = readonly [
  decorators: readonly MethodDecorator[],
  run?: (...args: never[]) => unknown,
  ...parameters: ReturnType<typeof OnceContext>[],
]

/** Applies decorators as the compiler does. A handler without a function returns a new id for each run. */
function controller(
  handlers: Record<string, Handler>,
  ofClass: ClassDecorator[] = [Controller()],
  Base: Type = class {},
): Type {
  class Orders extends Base {}
  for (const [name, [decorators, value = () => randomUUID(), ...parameters]] of Object.entries(handlers)) {
    for (const [index, parameter] of parameters.entries()) parameter(Orders.prototype, name, index)
    const descriptor = Reflect.decorate([...decorators], Orders.prototype, name, { value, writable: true })
    Object.defineProperty(Orders.prototype, name, descriptor)
  }
  Reflect.decorate(ofClass, Orders)
  return Orders
}

function moduleOf(metadata: ModuleMetadata): Type {
  class Feature {}
  Module(metadata)(Feature)
  return Feature
}

async function start(
  metadata: ModuleMetadata,
  platform: object = new ExpressAdapter(),
  setUp?: (app: INestApplication) => void,
) {
  const compiled = await Test.createTestingModule(metadata).compile()
  const app = compiled.createNestApplication<INestApplication>(platform as never, { logger: false })
  setUp?.(app)
  await app.listen(0, '127.0.0.1')
  onTestFinished(() => app.close())
  const { port } = app.getHttpServer().address() as { readonly port: number }
  const key = randomUUID()
  const call = (sent: Partial<Sent> = {}) => send(port, { path: '/', key, ...sent })
  const runsOnce = async (sent: Partial<Sent> = {}) => {
    const first = await call(sent)
    expect(first.status).toBeLessThan(300)
    return first.text === (await call(sent)).text
  }
  return { app, call, runsOnce }
}

const scope = () => 'acme'
const onMemory = (warnings: string[] = []) =>
  IdempotencyModule.forRoot({
    once: createOnce({ store: memory(), onEvent: ({ message }) => warnings.push(message) }),
    scope,
  })

let database: Database
let pool: pg.Pool
beforeAll(async () => {
  database = await migratedDatabase()
  pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  await pool.query('create table orders (customer text, cents int)')
})
afterEach(async () => {
  await pool.query('delete from orders')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})
const orders = async () => (await pool.query('select * from orders order by customer')).rows

describe.each([
  ['express', () => new ExpressAdapter()],
  ['fastify', () => new FastifyAdapter()],
])('on %s', (_name, platform) => {
  async function shop() {
    const log: string[] = []
    const create = async ({ user }: SignedIn, { cents }: { cents: number }) => {
      await pool.query('insert into orders values ($1, $2)', [user.id, cents])
      if (cents === 13) throw new Error('after the insert')
      return { cents }
    }
    const canActivate = (context: ExecutionContext) => {
      const request = context.switchToHttp().getRequest()
      request.user = { id: request.headers['x-tenant'] }
      return request.user.id !== undefined
    }
    const transform = ({ cents }: { cents: unknown }) => {
      if (cents === undefined) throw new BadRequestException()
      return { cents: Number(cents) }
    }
    const filter = (error: unknown, host: ArgumentsHost) => {
      log.push('filtered')
      const status = error instanceof HttpException ? error.getStatus() : 500
      host.switchToHttp().getResponse().status(status).send({ failed: status })
    }
    const around: NestInterceptor = {
      intercept: (_, next) =>
        next.handle().pipe(
          tap(() => log.push('value')),
          finalize(() => log.push('ended')),
        ),
    }
    const envelope: NestInterceptor = { intercept: (_, next) => next.handle().pipe(map((data) => ({ data }))) }
    const root = {
      imports: [
        moduleOf({ controllers: [controller({ create: [[Post(), Idempotent()], create, Req(), Body()] })] }),
        IdempotencyModule.forRootAsync({
          imports: [moduleOf({ providers: [{ provide: 'pool', useFactory: () => pool }], exports: ['pool'] })],
          inject: ['pool'],
          useFactory: async (injected: pg.Pool) => ({
            once: createOnce({ store: postgres(injected) }),
            scope: (request: SignedIn) => request.user.id,
          }),
        }),
      ],
      providers: [
        { provide: APP_GUARD, useValue: { canActivate } },
        { provide: APP_PIPE, useValue: { transform } },
        { provide: APP_FILTER, useValue: { catch: filter } },
        { provide: APP_INTERCEPTOR, useValue: around },
      ],
    }
    return { log, ...(await start(root, platform(), (app) => app.useGlobalInterceptors(envelope))) }
  }

  test('a marked route writes once for each user, and the replay has the envelope once', async () => {
    const { call } = await shop()
    const body = '{"cents":"42"}'
    for (const tenant of ['ada', 'ada', 'bob'])
      expect((await call({ body, tenant })).text).toBe('{"data":{"cents":42}}')
    expect((await call({ body, tenant: null })).json()).toEqual({ failed: 403 })
    expect(await orders()).toEqual([
      { customer: 'ada', cents: 42 },
      { customer: 'bob', cents: 42 },
    ])
  })

  test('errors of pipes and handlers reach the exception filter, and their writes are rolled back', async () => {
    const { call } = await shop()
    expect((await call({ body: '{"cents":13}' })).json()).toEqual({ failed: 500 })
    expect((await call({ body: '{}' })).json()).toEqual({ failed: 400 })
    expect(await orders()).toEqual([])
  })

  test('an interceptor around the guard ends without a value after a replay or a refusal', async () => {
    const { call, log } = await shop()
    for (const cents of [1, 1, 2]) await call({ body: JSON.stringify({ cents }) })
    expect(log).toEqual(['value', 'ended', 'ended', 'ended'])
  })

  test.each(['scope', 'handler'])(
    'after a timeout interceptor has answered during the %s, a retry writes once',
    async (slow) => {
      const latch = new Latch()
      let timeout = new Subject()
      const around: NestInterceptor = { intercept: (_, next) => next.handle().pipe(takeUntil(timeout)) }
      const create = async () => {
        await pool.query('insert into orders (cents) values (1)')
        await latch.wait()
      }
      const module = IdempotencyModule.forRoot({
        once: createOnce({ store: postgres(pool) }),
        scope: slow === 'scope' ? () => latch.wait().then(scope) : scope,
        whenInProgress: 'wait',
      })
      const controllers = [controller({ create: [[Post(), Idempotent()], create] })]
      const providers = [{ provide: APP_INTERCEPTOR, useValue: around }]
      const { call } = await start({ imports: [module], controllers, providers }, platform())
      const first = call()
      await latch.reached
      timeout.error(new HttpException('too slow', 408))
      expect((await first).status).toBe(408)
      timeout = new Subject()
      latch.open()
      expect((await call()).status).toBe(201)
      expect(await orders()).toHaveLength(1)
    },
  )

  test('a handler gets its context as a parameter, also in a request-scoped controller', async () => {
    const create = ({ key }: LiveRouteContext<unknown>, body: object) => ({ key, body })
    const scoped = controller({ create: [[Post(), Idempotent()], create, OnceContext(), Body()] }, [
      Controller({ scope: Scope.REQUEST }),
    ])
    const { call } = await start({ imports: [onMemory()], controllers: [scoped] }, platform())
    expect((await call({ key: 'k-1', body: '{"a":1}' })).json()).toEqual({ key: 'k-1', body: { a: 1 } })
  })
})

test('a decorator on a class guards its POST handlers, and a decorator on a method overrides it', async () => {
  const base = controller({ inherited: [[Post('inherited')]] }, [Controller('base')])
  const handlers: Record<string, Handler> = {
    create: [[Post()]],
    list: [[Get()]],
    search: [[Post('search'), Idempotent(false)]],
    remove: [[Delete(), Idempotent({ required: true })]],
  }
  const marked = controller(handlers, [Controller(), Idempotent({ required: false })], base)
  const warnings: string[] = []
  const { app, runsOnce } = await start({ imports: [onMemory(warnings)], controllers: [base, marked] })
  for (const sent of [{}, { path: '/inherited' }, { method: 'DELETE' }]) expect(await runsOnce(sent)).toBe(true)
  for (const sent of [{ method: 'GET' }, { path: '/search' }, { path: '/base/inherited' }])
    expect(await runsOnce(sent)).toBe(false)
  expect(warnings).toEqual([])
  expect((await fetch(await app.getUrl(), { method: 'POST' })).status).toBe(201)
  expect((await fetch(await app.getUrl(), { method: 'DELETE' })).status).toBe(400)
})

test('a handler after FileInterceptor writes in the transaction', async () => {
  const upload = async ({ size }: { size: number }) => {
    await pool.query('insert into orders (cents) values ($1)', [size])
    throw new HttpException({ size }, 503)
  }
  const { app } = await start({
    imports: [
      IdempotencyModule.forRoot({ once: createOnce({ store: postgres(pool), quiet: true }), scope, required: false }),
    ],
    controllers: [
      controller({
        upload: [[Post(), Idempotent(), UseInterceptors(FileInterceptor('file'))], upload, UploadedFile()],
      }),
    ],
  })
  const body = new FormData()
  body.set('file', new Blob(['x'.repeat(500_000)]), 'a.txt')
  for (const headers of [{ 'idempotency-key': randomUUID() }, {}]) {
    expect(await (await fetch(await app.getUrl(), { method: 'POST', headers, body })).json()).toEqual({ size: 500_000 })
  }
  expect(await orders()).toEqual([])
})

test('a provider of another module can inject once', async () => {
  const once = createOnce({ store: memory() })
  const feature = moduleOf({ providers: [{ provide: 'service', inject: [ONCE], useFactory: (given) => ({ given }) }] })
  const { app } = await start({ imports: [feature, IdempotencyModule.forRoot({ once, scope })] })
  expect(app.get('service').given).toBe(once)
})

describe('a handler that is replaced at run time', () => {
  type Method = () => unknown
  const wrapped = (method: Method) => () => method()
  function traced(method: Method): Method {
    const wrapper = wrapped(method)
    for (const key of Reflect.getMetadataKeys(method))
      Reflect.defineMetadata(key, Reflect.getMetadata(key, method), wrapper)
    return wrapper
  }
  function replacing(replace: (method: Method) => Method): Type {
    const { create, search } = { create: () => randomUUID(), search: () => randomUUID() }
    const Base = controller({ search: [[Post('search')], search], create: [[Post(), Idempotent()], create] })
    return class Replaced extends Base {
      readonly create = replace(create)
      readonly search = replace(search)
    }
  }

  test.each([
    ['tracing', traced],
    ['bind', (method: Method) => method.bind(undefined)],
  ])('keeps its guard after %s', async (_name, replace) => {
    const { runsOnce } = await start({ imports: [onMemory()], controllers: [replacing(replace)] })
    expect([await runsOnce(), await runsOnce({ path: '/search' })]).toEqual([true, false])
  })

  test('is reported if it has neither the name nor the metadata of its method', async () => {
    const warnings: string[] = []
    await (await start({ imports: [onMemory(warnings)], controllers: [replacing(wrapped)] })).call()
    expect(warnings).toEqual([expect.stringContaining('A handler of Replaced was replaced')])
  })

  test('fails if it can only stand for a marked method', async () => {
    const create = vi.fn()
    class Replaced extends controller({ list: [[Get()]], create: [[Post(), Idempotent()]] }) {
      readonly create = wrapped(create)
    }
    expect((await (await start({ imports: [onMemory()], controllers: [Replaced] })).call()).status).toBe(500)
    expect(create).not.toHaveBeenCalled()
  })
})

test('a method that a mixin copies keeps its guard', async () => {
  const mixed = controller({})
  mixed.prototype.create = controller({ create: [[Post(), Idempotent()]] }).prototype.create
  expect(await (await start({ imports: [onMemory()], controllers: [mixed] })).runsOnce()).toBe(true)
})

test('a marked DELETE handler is guarded if methods is undefined', async () => {
  const controllers = [controller({ remove: [[Delete(), Idempotent({ methods: undefined })]] })]
  expect(await (await start({ imports: [onMemory()], controllers })).runsOnce({ method: 'DELETE' })).toBe(true)
})

describe('at the start', () => {
  test('a wrong option of a decorator stops the application and names the handler', async () => {
    const controllers = [controller({ create: [[Post(), Idempotent({ waitMs: -1 })]] })]
    await expect(start({ imports: [onMemory()], controllers })).rejects.toThrow(
      /^@Idempotent\(\) on Orders.create: waitMs/,
    )
  })

  test('a second forRoot in another module stops the application', async () => {
    const controllers = [controller({ create: [[Post(), Idempotent()]] })]
    const imports = [onMemory(), moduleOf({ imports: [onMemory()] })]
    await expect(start({ imports, controllers })).rejects.toThrow('imported 2 times')
  })

  test('a module without once, scope or useFactory stops the application', async () => {
    const startWith = (options: object) => start({ imports: [IdempotencyModule.forRoot(options as never)] })
    await expect(startWith({ scope })).rejects.toThrow('needs the option once')
    await expect(startWith({ once: createOnce({ store: memory() }) })).rejects.toThrow('needs scope')
    expect(() => IdempotencyModule.forRootAsync({} as never)).toThrow('useFactory takes a function')
  })

  test('missing tables stop the application, unless the module migrates or only observes', async () => {
    const once = createOnce({ store: postgres(pool, { schema: 'empty' }) })
    await expect(start({ imports: [IdempotencyModule.forRoot({ once, scope })] })).rejects.toMatchObject({
      code: 'SCHEMA_MISSING',
    })
    await start({ imports: [IdempotencyModule.forRoot({ once, scope, observe: true })] })
    await start({ imports: [IdempotencyModule.forRoot({ once, scope, migrate: true })] })
  })

  test('a database that is down is reported, and the application starts', async () => {
    const codes: string[] = []
    const store = postgres(new pg.Pool({ host: '127.0.0.1', port: await freePort() }))
    const once = createOnce({ store, onEvent: ({ code }) => codes.push(code) })
    await start({ imports: [IdempotencyModule.forRoot({ once, scope })] })
    expect(codes).toEqual(['not-checked'])
  })

  test('a decorator on a GET handler or on the method of a service stops the application', async () => {
    const controllers = [controller({ list: [[Get(), Idempotent()]] })]
    await expect(start({ imports: [onMemory()], controllers })).rejects.toThrow('Orders.list protects nothing')
    const providers = [controller({ place: [[Idempotent()]] }, [])]
    await expect(start({ imports: [onMemory()], providers })).rejects.toThrow('Orders.place protects nothing')
  })

  test('a decorator on a class without a route to guard is reported', async () => {
    const warnings: string[] = []
    await start({ imports: [onMemory(warnings)], providers: [controller({ place: [[]] }, [Idempotent()])] })
    expect(warnings).toEqual([expect.stringContaining('@Idempotent() on Orders protects nothing')])
  })
})

describe('without the module', () => {
  const printed = consoleLines()

  test('a marked route fails before its handler, and the other routes work', async () => {
    const create = vi.fn()
    const handlers: Record<string, Handler> = {
      create: [[Post()], create],
      list: [[Get()]],
      search: [[Post('search'), Idempotent(false)]],
      observed: [[Post('observed'), Idempotent({ observe: true })]],
    }
    const { call, runsOnce } = await start({ controllers: [controller(handlers, [Controller(), Idempotent()])] })
    expect((await call()).status).toBe(500)
    expect(create).not.toHaveBeenCalled()
    for (const sent of [{ method: 'GET' }, { path: '/search' }, { path: '/observed' }])
      expect(await runsOnce(sent)).toBe(false)
    expect(printed).toEqual([expect.stringContaining('@Idempotent() in Orders protects nothing')])
  })

  test('an interceptor on the class counts, and only a class without it fails', async () => {
    const own = UseInterceptors(idempotencyForDecorated(createOnce({ store: memory() }), { scope }))
    const covered = controller({ create: [[Post(), Idempotent()]] }, [Controller(), own])
    const { call, runsOnce } = await start({
      controllers: [covered, controller({ create: [[Post('other'), Idempotent()]] })],
    })
    expect(await runsOnce()).toBe(true)
    expect(printed).toEqual([])
    expect((await call({ path: '/other' })).status).toBe(500)
  })

  test('a unit test calls a marked handler, with or without useMocker, and nothing is printed', async () => {
    const marked = controller({ create: [[Post(), Idempotent()], () => 'made'] })
    const builder = () => Test.createTestingModule({ controllers: [marked] })
    const mocked = await builder()
      .useMocker(() => ({}))
      .compile()
    for (const module of [await builder().compile(), await mocked.init()])
      expect(module.get(marked).create()).toBe('made')
    expect(printed).toEqual([])
  })
})

test('the shutdown lets a running operation finish, and leaves an idle once usable', async () => {
  const once = createOnce({ store: memory() })
  const imports = [IdempotencyModule.forRoot({ once, scope })]
  await (await start({ imports })).app.close()

  const { app } = await start({ imports })
  const latch = new Latch()
  const running = once.run({ scope: 'acme', key: 'k-1', payload: {} }, () => latch.wait().then(() => 'done'))
  await Promise.race([latch.reached, running])
  const closed = app.close()
  const another = () => once.run({ scope: 'acme', key: randomUUID(), payload: {} }, () => 'ran')
  await expect
    .poll(() => another().catch((error: unknown) => error), { timeout: 60_000 })
    .toMatchObject({ code: 'LEASE_LOST' })
  latch.open()
  await closed
  expect(await running).toMatchObject({ value: 'done' })
})
