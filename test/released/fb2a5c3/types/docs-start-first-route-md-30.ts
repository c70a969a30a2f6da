
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { onceOf } from 'effectively-once/express'
import { joinPool } from 'effectively-once/postgres'
declare class PrismaPg { constructor(pool: pg.Pool) }
declare class PrismaClient { constructor(options: { adapter: PrismaPg }); $connect(): Promise<void> }
declare const req: import('express').Request, order: { id: number }
const sendReceipt = once.define('receipt.send', { handler: async () => {} })
{
const prisma = joinPool(new PrismaClient({ adapter: new PrismaPg(pool) }), pool)
}

export {}
