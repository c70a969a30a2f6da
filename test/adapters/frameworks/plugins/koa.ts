import { bodyParser } from '@koa/bodyparser'
import cors from '@koa/cors'
import multer from '@koa/multer'
import Router, { type RouterContext } from '@koa/router'
import Koa from 'koa'
import compress from 'koa-compress'
import session from 'koa-session'
import { idempotency, type operationStatus, type webhook } from '../../../../src/adapters/frameworks/koa/index.ts'
import { ORIGIN, SECRET, type Shop, saveStream } from './shop.ts'

declare module 'koa' {
  /** koa-session has no types for its member. */
  interface DefaultContext {
    session: { user?: string | undefined; last?: string | undefined; cart?: string }
  }
}

interface State {
  user: string
}

// Compiles only if the status route and the webhook fit Koa's types too.
void ((status: ReturnType<typeof operationStatus>, events: ReturnType<typeof webhook>) =>
  new Router<State>().get('/operations/:ref', status).all('/events', events))

export const onKoa: Shop = (once, save) => {
  const app = new Koa<State>({ keys: [SECRET] })
  app
    .use(cors({ origin: ORIGIN }))
    .use(compress())
    .use(session(app))
    .use(bodyParser())

  const guard = idempotency(once, { scope: (ctx: RouterContext<State>) => ctx.state.user, required: false })
  const signedIn: Koa.Middleware<State> = (ctx, next) => {
    ctx.state.user = ctx['session'].user ?? ctx.throw(401)
    return next()
  }
  const orders = new Router<State>().post('/orders', signedIn, guard, async (ctx) => {
    const { text } = Object(ctx.request.body)
    if (typeof text !== 'string') ctx.throw(400)
    ctx['session'].last = ctx.params['shop']
    Object.assign(ctx, await save(text))
  })
  const router = new Router<State>()
  router.post('/login/:user', (ctx) => {
    ctx['session'].user = ctx.params['user']
    ctx.body = {}
  })
  router.use('/shops/:shop', orders.routes())
  router.post('/uploads', signedIn, guard, multer().single('file'), async (ctx) => {
    Object.assign(ctx, await save(String(ctx.file.buffer)))
  })
  router.post('/imports', signedIn, guard, async (ctx) => {
    Object.assign(ctx, await saveStream(ctx.req, save))
  })
  return app.use(router.routes()).callback()
}
