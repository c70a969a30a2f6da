/** `withIdempotency` with the real `@nestjs/swagger`. */
import 'reflect-metadata'
import { randomUUID } from 'node:crypto'
import { Controller, Get, Module, type ModuleMetadata, Post, Put, type Type, UseInterceptors } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { ApiExtension, ApiResponse, DocumentBuilder, type OpenAPIObject, SwaggerModule } from '@nestjs/swagger'
import { expect, onTestFinished, test } from 'vitest'
import {
  IdempotencyModule,
  Idempotent,
  idempotency,
  idempotencyForDecorated,
  withIdempotency,
} from '../../../src/adapters/frameworks/nestjs/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { send } from '../../support/http/client.ts'

const once = createOnce({ store: memory(), quiet: true })
const scope = () => 'shop'
const config = new DocumentBuilder().build()

/** Applies decorators as the compiler does. */
function controller(ofClass: ClassDecorator[], handlers: Record<string, MethodDecorator[]>, Base: Type = class {}) {
  class Orders extends Base {}
  for (const [name, decorators] of Object.entries(handlers)) {
    const value = Object.defineProperty(() => ({ id: randomUUID() }), 'name', { value: name })
    const descriptor = { value, writable: true, configurable: true }
    Object.defineProperty(Orders.prototype, name, Reflect.decorate(decorators, Orders.prototype, name, descriptor))
  }
  Reflect.decorate(ofClass, Orders)
  return Orders
}

async function application(metadata: ModuleMetadata, adapter: object = new ExpressAdapter()) {
  class Root {}
  Module(metadata)(Root)
  const app = await NestFactory.create(Root, adapter as ExpressAdapter, { logger: false, abortOnError: false })
  onTestFinished(() => app.close())
  const plain = () => SwaggerModule.createDocument(app, config)
  return { app, plain, described: () => withIdempotency(app, plain) }
}

/** The statuses of each operation that has the key. */
function guardedIn({ paths }: OpenAPIObject): Record<string, string> {
  const guarded = Object.entries(paths).flatMap(([path, item]) =>
    Object.entries(item)
      .filter(([, operation]) => JSON.stringify(operation.parameters).includes('"Idempotency-Key"'))
      .map(([method, operation]) => [`${method} ${path}`, Object.keys(operation.responses).join(' ')]),
  )
  return Object.fromEntries(guarded)
}

test.for([ExpressAdapter, FastifyAdapter])('only guarded handlers are described, on %o', async (Adapter) => {
  const soldOut = ApiResponse({ status: 409, description: 'Sold out', schema: { type: 'string' } })
  const orders = controller([Controller('orders')], {
    create: [Post(), Idempotent(), ApiExtension('x-team', 'sales')],
    replace: [Put(':id'), Idempotent({ mismatchStatus: 409 }), soldOut],
    search: [Post('search')],
    refund: [Post('refund'), UseInterceptors(idempotency(once, { scope }))],
  })
  const carts = controller([Controller('carts'), Idempotent()], {
    create: [Post()],
    list: [Get()],
    replace: [Put()],
    price: [Post('price'), Idempotent(false)],
  })
  const { app, plain, described } = await application(
    { imports: [IdempotencyModule.forRoot({ once, scope })], controllers: [orders, carts] },
    new Adapter(),
  )
  app.setGlobalPrefix('api')
  const before = plain()

  const document = described()

  expect(guardedIn(document)).toEqual({
    'post /api/orders': '201 400 409 422 503',
    'put /api/orders/{id}': '400 409 503',
    'post /api/orders/refund': '201 400 409 422 503',
    'post /api/carts': '201 400 409 422 503',
    'put /api/carts': '200 400 409 422 503',
  })
  expect(document.paths['/api/carts']?.put?.parameters).toMatchObject([{ name: 'Idempotency-Key', required: false }])
  expect(document.paths['/api/orders']?.post).toMatchObject({ operationId: 'Orders_create', 'x-team': 'sales' })
  expect(document.paths['/api/orders/{id}']?.put?.responses[409]).toMatchObject({
    content: { 'application/json': { schema: { type: 'string' } }, 'application/problem+json': {} },
  })
  expect(document.paths['/api/carts']?.get).toEqual(before.paths['/api/carts']?.get)
  expect(document.components?.schemas).toHaveProperty('IdempotencyProblem.properties.differences.nullable', true)
  expect(JSON.stringify(document)).not.toContain('x-effectively-once')
  expect(plain()).toEqual(before)

  await app.listen(0, '127.0.0.1')
  const { port } = app.getHttpServer().address() as { readonly port: number }
  const post = () => send(port, { path: '/api/orders', key, body: '{}' })
  const key = randomUUID()
  expect((await post()).text).toBe((await post()).text)
  expect(described()).toEqual(document)
})

test('of two controllers that inherit one handler, only the guarded one is described', async () => {
  const guarded = controller([Controller('orders'), Idempotent()], {}, controller([], { create: [Post()] }))
  const open = controller([Controller('searches')], {}, Object.getPrototypeOf(guarded))
  const { app, described } = await application({ controllers: [guarded, open] })
  expect(guardedIn(described())).toEqual({})
  app.useGlobalInterceptors(idempotencyForDecorated(once, { scope }))
  expect(Object.keys(guardedIn(described()))).toEqual(['post /orders'])
  expect(Object.getOwnPropertyNames(guarded.prototype)).toEqual(['constructor'])
})

test('a document in place of the function is refused, and a function that throws leaves the handlers as they were', async () => {
  const orders = controller([Controller('orders')], { create: [Post(), Idempotent()] })
  const { app, plain } = await application({ controllers: [orders] })
  const before = Object.getOwnPropertyDescriptors(orders.prototype)
  expect(() => withIdempotency(app, plain() as never)).toThrow('a function that creates the document')
  expect(() => withIdempotency(app, () => JSON.parse('no'))).toThrow(SyntaxError)
  expect(Object.getOwnPropertyDescriptors(orders.prototype)).toEqual(before)
})
