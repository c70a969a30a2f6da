/** The scenario table's server on Express, in both of its living versions. */
import http from 'node:http'
import { pipeline } from 'node:stream'
import express, { type NextFunction, type Request, type Response } from 'express'
import {
  type ExpressRequest,
  idempotency,
  onceOf,
  operationStatus,
} from '../../../../src/adapters/frameworks/express/index.ts'
import { type Adapter, isUnguarded, optionsFor } from '../adapter.ts'
import { express4 } from '../vendors.ts'
import { listen, streamOf, textOf } from './node.ts'

const tenantOf = ({ headers }: ExpressRequest) => headers['x-tenant'] as string | undefined

const adapterOn = (name: string, create: typeof express, parsedFirst: boolean): Adapter => ({
  name,
  async serve(once, routes, status = {}) {
    const app = create()
    const parser = create.json({ limit: '20mb' })
    if (parsedFirst) app.use(parser, create.urlencoded({ extended: true }))
    for (const route of routes) {
      const { method = 'POST', path } = route
      const answer = async (request: Request, response: Response) => {
        const body = async () => (parsedFirst ? JSON.stringify(request.body) : await textOf(request))
        const context = isUnguarded(route) ? (undefined as never) : onceOf(once, request)
        const reply = await route.handler({ once: context, body })
        const { status: code, headers = [], body: content, as } = reply
        response.status(code)
        for (const [header, value] of headers) {
          if (header === 'set-cookie') response.append(header, value)
          else response.set(header, value)
        }
        if (as === 'cut') {
          request.socket.destroy()
          return
        }
        if (as === 'stream') {
          streamOf(reply).pipe(response)
          return
        }
        if (as === 'broken') {
          pipeline(streamOf(reply), response, () => {})
          return
        }
        if (content === undefined) response.end()
        else response.send(typeof content === 'string' ? content : Buffer.from(content))
        if (as !== 'twice') return
        response.status(202).set('x-second', 'yes').json({ second: true })
        throw new Error('after the answer')
      }
      // Express 4 does not look at promises.
      const handler = async (request: Request, response: Response, next: NextFunction) => {
        try {
          await answer(request, response)
        } catch (error) {
          next(error)
        }
      }
      const verb = method.toLowerCase() as 'get' | 'post' | 'put'
      app[verb](path, idempotency(once, optionsFor(route, tenantOf)), handler)
    }
    app.get('/operations/:ref', operationStatus(once, optionsFor({ options: status }, tenantOf)))
    // Express prints errors that reach its own handler.
    app.set('env', 'test')
    return await listen(http.createServer(app))
  },
})

export const expressAdapters: readonly Adapter[] = [
  adapterOn('express 5', express, false),
  adapterOn('express 5 after a body parser', express, true),
  adapterOn('express 4', express4, false),
]
