import compression from 'compression'
import cors from 'cors'
import express, { type Request, type Response } from 'express'
import session from 'express-session'
import { body, validationResult } from 'express-validator'
import multer from 'multer'
import { idempotency } from '../../../../src/adapters/frameworks/express/index.ts'
import { ORIGIN, type Saved, SECRET, type Shop, saveStream } from './shop.ts'

declare module 'express-session' {
  interface SessionData {
    user: string
    last: string
  }
}

const answer = (res: Response, saved: Saved) => res.status(saved.status).json(saved.body)

export const onExpress: Shop = (once, save) => {
  const app = express()
  app.use(cors({ origin: [ORIGIN] }), compression(), express.json())
  app.use(session({ secret: SECRET, resave: false, saveUninitialized: false, rolling: true }))
  app.post('/login/:user', (req, res) => {
    req.session.user = req.params.user
    res.end()
  })
  app.use((req, res, next) => (req.session.user === undefined ? res.sendStatus(401) : next()))

  const guard = idempotency(once, { scope: (req: Request) => req.session.user ?? '', required: false })
  app.post(
    '/shops/:shop/orders',
    guard,
    body('text').isString(),
    async (req: Request<{ shop: string }, object, { text: string }>, res) => {
      if (!validationResult(req).isEmpty()) return res.sendStatus(400)
      req.session.last = req.params.shop
      return answer(res, await save(req.body.text))
    },
  )
  app.post('/uploads', guard, multer().single('file'), async (req, res) =>
    answer(res, await save(String(req.file?.buffer))),
  )
  app.post('/imports', guard, async (req, res) => answer(res, await saveStream(req, save)))
  return app
}
