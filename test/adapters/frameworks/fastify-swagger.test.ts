/** `withIdempotency` on Fastify's real routes. The test calls its two transforms in the place of `@fastify/swagger`. */
import { fastify, type RouteOptions } from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency, withIdempotency } from '../../../src/adapters/frameworks/fastify/index.ts'
import { idempotencyPlugin } from '../../../src/adapters/frameworks/fastify/plugin.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

interface Transforms {
  transform(given: { schema: unknown; route: RouteOptions }): { schema?: object }
  transformObject(given: { openapiObject: object }): { paths: Record<string, { post: { responses?: object } }> }
}

test('routes with the hooks or the plugin are described, also if tracing has wrapped their hooks', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const app = fastify()
  onTestFinished(() => app.close())
  const routes: RouteOptions[] = []
  await app.register(idempotencyPlugin(once, { scope: () => 'shop' }))
  app.addHook('onRoute', (route) => {
    routes.push(route)
    if (route.url === '/traced') route.preHandler = [route.preHandler ?? []].flat().map((hook) => hook.bind(app))
  })
  const schema = Object.freeze({ response: {} })
  app.post('/hooks', { ...idempotency(once, { scope: () => 'shop' }), schema }, () => '')
  app.post('/traced', { config: { idempotent: { mismatchStatus: 409 } } }, () => '')
  app.post('/open', () => '')

  const swagger = withIdempotency<object>({ openapi: {} }) as Transforms
  const paths = routes.map((route) => [
    route.url,
    { post: { ...swagger.transform({ schema: route.schema, route }).schema } },
  ])
  const document = swagger.transformObject({ openapiObject: { paths: Object.fromEntries(paths) } })

  const statuses = Object.values(document.paths).map(({ post }) => Object.keys(post.responses ?? {}).join(' '))
  expect(statuses).toEqual(['400 409 422 503', '400 409 503', ''])
  expect(routes.map((route) => route.schema)).toEqual([schema, undefined, undefined])
})

test('options for Swagger 2.0 are refused', () => {
  expect(() => withIdempotency({ swagger: {} })).toThrow('add the option openapi')
})
