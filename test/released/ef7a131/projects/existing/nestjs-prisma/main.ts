import { Body, Controller, Inject, Injectable, Module, Post, Req } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { PrismaPg } from '@prisma/adapter-pg'
import { createOnce } from 'effectively-once'
import { IdempotencyModule, Idempotent } from 'effectively-once/nestjs'
import { guardedPool, joinPool, postgres } from 'effectively-once/postgres'
import { Pool } from 'pg'
import { type SignedInRequest, signIn } from '../sign-in.ts'
import { PrismaClient } from './generated.ts'

const connectionString = process.env.DATABASE_URL

// #region service
@Injectable()
class PrismaService extends PrismaClient {
  readonly pool: Pool // added

  constructor() {
    // removed: super({ adapter: new PrismaPg({ connectionString }) })
    // #region added
    const pool = guardedPool(new Pool({ connectionString, allowExitOnIdle: true }))
    super({ adapter: new PrismaPg(pool) })
    joinPool(this, pool)
    this.pool = pool
    // #endregion
  }
}
// #endregion

@Module({ providers: [PrismaService], exports: [PrismaService] })
class PrismaModule {}

@Controller('orders')
class OrdersController {
  constructor(@Inject(PrismaService) private readonly prisma: PrismaService) {}

  // #region route
  @Post()
  @Idempotent() // added
  async create(@Req() { user }: SignedInRequest, @Body('articles') articles: string[]) {
    const order = await this.prisma.orders.create({ data: { customer: user.id } })
    await this.prisma.items.createMany({ data: articles.map((article) => ({ order_id: order.id, article })) })
    return order
  }
  // #endregion
}

@Module({
  // #region module
  imports: [
    PrismaModule,
    // #region added
    IdempotencyModule.forRootAsync({
      imports: [PrismaModule],
      inject: [PrismaService],
      useFactory: ({ pool }: PrismaService) => ({
        once: createOnce({ store: postgres(pool) }),
        scope: (request: SignedInRequest) => request.user.id,
        required: false,
      }),
    }),
    // #endregion
  ],
  // #endregion
  controllers: [OrdersController],
})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['error'] })
await app.useGlobalGuards(signIn).listen(process.env.PORT ?? 3000, '127.0.0.1')
