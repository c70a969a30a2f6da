import type { IncomingMessage, ServerResponse } from 'node:http'
import { All, type CanActivate, Controller, type ExecutionContext, Module, Req, Res, UseGuards } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { operatorConsole } from 'effectively-once/console'
import { once, port, staffOf, type User } from './shop.ts'

type SignedIn = IncomingMessage & { staff?: User | undefined }

class StaffGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const request = context.switchToHttp().getRequest<SignedIn>()
    request.staff = staffOf(request.headers.cookie)
    return request.staff !== undefined
  }
}

const operations = operatorConsole(once, {
  authorize: ({ staff }: SignedIn) => staff && { name: staff.email, role: staff.isAdmin ? 'operator' : 'viewer' },
})

// #region mount
@Controller('operations')
@UseGuards(StaffGuard)
class OperationsController {
  @All()
  serve(@Req() request: SignedIn, @Res() response: ServerResponse): void {
    operations(request, response)
  }
}
// #endregion

@Module({ controllers: [OperationsController] })
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['error'] })
await app.listen(port, '127.0.0.1')
console.log(`${await app.getUrl()}/operations`)
