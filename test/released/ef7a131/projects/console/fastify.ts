import { operatorConsole } from 'effectively-once/console'
import { type FastifyRequest, fastify } from 'fastify'
import { once, port, staffOf, type User } from './shop.ts'

type SignedIn = FastifyRequest & { user?: User | undefined }

const app = fastify()
app.addHook('preHandler', async (request: SignedIn) => {
  request.user = staffOf(request.headers.cookie)
})

// #region mount
const operations = operatorConsole(once, {
  authorize: ({ user }: SignedIn) => user && { name: user.email, role: user.isAdmin ? 'operator' : 'viewer' },
})
await app.register(operations.fastify, { prefix: '/operations' })
// #endregion

console.log(`${await app.listen({ port, host: '127.0.0.1' })}/operations`)
