import { Body, Controller, Module, Post, Req } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { InjectRepository, TypeOrmModule } from '@nestjs/typeorm'
import { createOnce } from 'effectively-once'
import { IdempotencyModule, Idempotent } from 'effectively-once/nestjs'
import { guardedPool, joinPool, postgres } from 'effectively-once/postgres'
import { Pool } from 'pg'
import { DataSource, type Repository } from 'typeorm'
import { type SignedInRequest, signIn } from '../sign-in.ts'
import { Item, Order } from './entities.ts'

const url = process.env.DATABASE_URL
if (url === undefined) throw new Error('Set DATABASE_URL')

@Controller('orders')
class OrdersController {
  constructor(
    @InjectRepository(Order) private readonly orders: Repository<Order>,
    @InjectRepository(Item) private readonly items: Repository<Item>,
  ) {}

  // #region route
  @Post()
  @Idempotent() // added
  async create(@Req() { user }: SignedInRequest, @Body('articles') articles: string[]) {
    const order = await this.orders.save({ customer: user.id })
    await this.items.save(articles.map((article) => ({ orderId: order.id, article })))
    return order
  }
  // #endregion
}

@Module({
  // #region module
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', url, entities: [Order, Item] }),
    TypeOrmModule.forFeature([Order, Item]),
    // #region added
    IdempotencyModule.forRootAsync({
      inject: [DataSource],
      useFactory: (dataSource: DataSource) => {
        const pool = guardedPool(new Pool({ connectionString: url, allowExitOnIdle: true }))
        joinPool(dataSource, pool)
        const once = createOnce({ store: postgres(pool) })
        return { once, scope: (request: SignedInRequest) => request.user.id, required: false }
      },
    }),
    // #endregion
  ],
  // #endregion
  controllers: [OrdersController],
})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['error'] })
await app.useGlobalGuards(signIn).listen(process.env.PORT ?? 3000, '127.0.0.1')
