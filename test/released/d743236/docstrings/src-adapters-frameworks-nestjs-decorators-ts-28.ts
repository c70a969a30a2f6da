
import { Controller, Post, Req } from '@nestjs/common'
import { Idempotent, type NestRequest } from 'effectively-once/nestjs'

@Controller('orders')
class OrdersController {
  @Post()
  @Idempotent({ whenInProgress: 'wait' })
  create(@Req() request: NestRequest) {
    return { received: request.body }
  }
}


export {}
