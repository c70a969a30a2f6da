import compress from '@fastify/compress'
import cookie from '@fastify/cookie'
import cors from '@fastify/cors'
import multipart from '@fastify/multipart'
import session from '@fastify/session'
import { type FastifyContextConfig, type FastifyReply, type FastifyRequest, fastify } from 'fastify'
import { idempotency } from '../../../../src/adapters/frameworks/fastify/index.ts'
import { idempotencyPlugin } from '../../../../src/adapters/frameworks/fastify/plugin.ts'
import { ORIGIN, type Saved, SECRET, type Shop, saveStream } from './shop.ts'

declare module 'fastify' {
  interface Session {
    user: string
    last: string
  }
}

const answer = (reply: FastifyReply, saved: Saved) => reply.code(saved.status).send(saved.body)

async function signedIn(request: FastifyRequest, reply: FastifyReply) {
  if (request.session.user === undefined) await reply.code(401).send()
}

export const onFastify: Shop = async (once, save) => {
  const app = fastify()
  const options = { scope: (request: FastifyRequest) => request.session.user, required: false }
  await app.register(cors, { origin: [ORIGIN] })
  await app.register(compress)
  await app.register(cookie)
  await app.register(session, { secret: SECRET, cookie: { secure: false } })
  await app.register(multipart)
  await app.register(idempotencyPlugin(once, options))
  app.addContentTypeParser('text/csv', (_request, _payload, done) => done(null))

  app.post<{ Params: { user: string } }>('/login/:user', async (request) => {
    request.session.user = request.params.user
    return {}
  })
  app.post<{ Params: { shop: string }; Body: { text: string } }>(
    '/shops/:shop/orders',
    { config: { idempotent: true }, preHandler: signedIn, schema: { body: { type: 'object', required: ['text'] } } },
    async (request, reply) => {
      request.session.last = request.params.shop
      return answer(reply, await save(request.body.text))
    },
  )
  app.post(
    '/uploads',
    { config: { idempotent: { scope: (request) => request.session.user } } },
    async (request, reply) => {
      const file = await request.file()
      return answer(reply, await save(String(await file?.toBuffer())))
    },
  )
  app.post<{ Reply: { 201: object; 503: object } }>(
    '/imports',
    { ...idempotency(once, options) },
    async (request, reply) => {
      const saved = await saveStream(request.raw, save)
      return reply.code(saved.status).send(saved.body)
    },
  )
  // @ts-expect-error The options of a route are typed.
  void ({ idempotent: { waitMs: 'long' } } satisfies FastifyContextConfig)
  await app.ready()
  return (request, response) => app.routing(request, response)
}
