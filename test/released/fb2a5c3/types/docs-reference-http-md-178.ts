
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { HttpException } from '@nestjs/common'
import { idempotency } from 'effectively-once/express'
import { Idempotent } from 'effectively-once/nestjs'
declare const scope: () => string
{
// The refusal is an Error with status, code, retryable and message.
idempotency(once, { scope, formatRefusal: (refusal) => refusal })
// NestJS:
Idempotent({ formatRefusal: ({ message, status }) => new HttpException(message, status) })
}

export {}
