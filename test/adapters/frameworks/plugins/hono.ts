import { getRequestListener } from '@hono/node-server'
import { type Context, Hono } from 'hono'
import type { hc, InferResponseType } from 'hono/client'
import { compress } from 'hono/compress'
import { getSignedCookie, setCookie, setSignedCookie } from 'hono/cookie'
import { cors } from 'hono/cors'
import { validator } from 'hono/validator'
import { expectTypeOf } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/hono/index.ts'
import { ORIGIN, type Saved, SECRET, type Shop } from './shop.ts'

interface Env {
  Variables: { user: string }
}

const answer = (c: Context<Env>, saved: Saved) => c.json(saved.body, saved.status)

export const onHono: Shop = (once, save) => {
  const app = new Hono<Env>()
  app.use(cors({ origin: [ORIGIN] }), compress())
  app.post('/login/:user', async (c) => {
    await setSignedCookie(c, 'user', c.req.param('user'), SECRET)
    return c.json({})
  })
  app.use(async (c, next) => {
    const user = await getSignedCookie(c, SECRET, 'user')
    if (typeof user !== 'string') return c.json({}, 401)
    c.set('user', user)
    return next()
  })

  const guard = idempotency(once, { scope: (c: Context<Env>) => c.var.user, required: false })
  const order = validator('json', ({ text }, c) => (typeof text === 'string' ? { text } : c.json({}, 400)))
  const shops = new Hono<Env>().post('/:shop/orders', guard, order, async (c) => {
    expectTypeOf(c.var.user).toEqualTypeOf<string>()
    setCookie(c, 'last', c.req.param('shop'))
    return answer(c, await save(c.req.valid('json').text))
  })
  app.route('/shops', shops)
  const upload = validator('form', ({ file }, c) => (file instanceof File ? { file } : c.json({}, 400)))
  app.post('/uploads', upload, guard, async (c) => answer(c, await save(await c.req.valid('form').file.text())))
  app.post('/imports', guard, async (c) => answer(c, await save(await c.req.text())))

  // Hono's typed client still knows the response of a guarded route.
  const typed = app.post('/typed', guard, (c) => c.json({ user: c.var.user }, 201))
  type Client = ReturnType<typeof hc<typeof typed>>
  expectTypeOf<InferResponseType<Client['typed']['$post']>>().toEqualTypeOf<{ user: string }>()
  return getRequestListener(app.fetch)
}
