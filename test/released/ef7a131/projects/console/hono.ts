import { serve } from '@hono/node-server'
import { operatorConsole } from 'effectively-once/console'
import { type Context, Hono } from 'hono'
import { once, port, printAddress, staffOf, type User } from './shop.ts'

type Env = { Variables: { user: User | undefined } }

const app = new Hono<Env>()
app.use(async (c, next) => {
  c.set('user', staffOf(c.req.header('cookie')))
  await next()
})

// #region mount
const operations = operatorConsole(once, {
  authorize: ({ var: { user } }: Context<Env>) =>
    user && { name: user.email, role: user.isAdmin ? 'operator' : 'viewer' },
})
app.all('/operations/*', operations.fetch)
// #endregion

serve({ fetch: app.fetch, port, hostname: '127.0.0.1' }, printAddress)
