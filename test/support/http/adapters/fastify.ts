/** The scenario table's server on Fastify. */
import { fastify } from 'fastify'
import {
  type FastifyRequest,
  idempotency,
  onceOf,
  operationStatus,
} from '../../../../src/adapters/frameworks/fastify/index.ts'
import { type Adapter, isUnguarded, optionsFor } from '../adapter.ts'
import { streamOf } from './node.ts'

const tenantOf = ({ raw }: FastifyRequest) => raw.headers['x-tenant'] as string | undefined

export const fastifyAdapter: Adapter = {
  name: 'fastify',
  async serve(once, routes, status = {}) {
    const app = fastify({ forceCloseConnections: true, bodyLimit: 20_000_000 })
    const forms = ['application/x-www-form-urlencoded', 'multipart/form-data']
    app.addContentTypeParser(forms, { parseAs: 'string' }, (_request, text, done) => done(null, text))
    for (const route of routes) {
      const { method = 'POST', path: url } = route
      app.route({
        method,
        url,
        ...idempotency(once, optionsFor(route, tenantOf)),
        handler: async (request, reply) => {
          const handed = isUnguarded(route) ? (undefined as never) : onceOf(once, request)
          const answer = await route.handler({ once: handed, body: async () => JSON.stringify(request.body) })
          const { status: code, headers = [], body, as } = answer
          reply.code(code)
          for (const [name, value] of headers) reply.header(name, value)
          if (as === 'cut') {
            reply.hijack()
            request.socket.destroy()
            return reply
          }
          if (as === 'stream' || as === 'broken') return reply.send(streamOf(answer))
          void reply.send(typeof body === 'string' || body === undefined ? body : Buffer.from(body))
          if (as !== 'twice') return reply
          void reply.code(202).header('x-second', 'yes').send({ second: true })
          throw new Error('after the answer')
        },
      })
    }
    app.get('/operations/:ref', operationStatus(once, optionsFor({ options: status }, tenantOf)))
    await app.listen({ port: 0, host: '127.0.0.1' })
    const address = app.server.address()
    if (address === null || typeof address === 'string') throw new Error('no port')
    return { port: address.port, close: () => app.close() }
  },
}
