
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { IdempotencyModule, type NestRequest } from 'effectively-once/nestjs'
import { Pool } from 'pg'
declare class DatabaseModule {}
type SignedInRequest = NestRequest & { user: { id: string } }
{
IdempotencyModule.forRootAsync({
  imports: [DatabaseModule],
  inject: [Pool],
  useFactory: (pool: Pool) => ({
    once: createOnce({ store: postgres(pool) }),
    scope: (request: SignedInRequest) => request.user.id, // your own type of request
  }),
})
}

export {}
