import { createOnce } from 'effectively-once'
import { IdempotencyModule, Idempotent } from 'effectively-once/nestjs'
import { guardedPool, joinPool, postgres } from 'effectively-once/postgres'
import { Pool } from 'pg'

export {}
