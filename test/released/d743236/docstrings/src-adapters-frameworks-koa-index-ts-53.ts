
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { idempotency, type KoaContext, onceOf } from 'effectively-once/koa'
declare namespace Koa {
  interface Context extends KoaContext { state: { tenant: string }; status: number; body: unknown }
  type Middleware = (ctx: Context, next: () => Promise<unknown>) => unknown
}
declare const router: { post(path: string, ...middleware: Koa.Middleware[]): void }
router.post('/orders', idempotency(once, { scope: (ctx: Koa.Context) => ctx.state.tenant }), async (ctx) => {
  const { rows } = await onceOf(once, ctx).tx.query('insert into orders default values returning id')
  ctx.status = 201
  ctx.body = rows[0]
})

export {}
