import type { IncomingMessage } from 'node:http'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { operatorConsole } from 'effectively-once/console'
import { once, port, staffOf } from './shop.ts'

@Module({})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['error'] })

// #region mount
const operations = operatorConsole(once, {
  // The guards of NestJS do not run for middleware, so this function checks the session.
  authorize(request: IncomingMessage) {
    const user = staffOf(request.headers.cookie)
    return user && { name: user.email, role: user.isAdmin ? 'operator' : 'viewer' }
  },
})
app.use('/operations', operations) // on Express and on Fastify
// #endregion

await app.listen(port, '127.0.0.1')
console.log(`${await app.getUrl()}/operations`)
