/** The usual ways of each framework to stream a response, around one neutral piece of work. */
import http, { type RequestListener, type ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import compression from 'compression'
import express from 'express'
import Fastify from 'fastify'
import * as onExpress from '../../../src/adapters/frameworks/express/index.ts'
import * as onFastify from '../../../src/adapters/frameworks/fastify/index.ts'
import * as onHono from '../../../src/adapters/frameworks/hono/index.ts'
import * as onNode from '../../../src/adapters/frameworks/node/index.ts'
import type { LiveRouteContext } from '../../../src/http/exchange.ts'
import type { LiveOnce } from '../../../src/index.ts'
import type { Adapter, ScenarioOptions, Served } from '../../support/http/adapter.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { getRequestListener, Hono } from '../../support/http/vendors.ts'

export type Write = (text: string) => unknown
export type Work = (context: LiveRouteContext<unknown>, write: Write) => Promise<unknown>

export interface WayToStream {
  readonly name: string
  /** Its writes have the async context of their step. */
  readonly hasContext?: true
  serve(once: LiveOnce<unknown>, options: ScenarioOptions, work: Work): Promise<Served>
}

export const EVENTS = { 'content-type': 'text/event-stream' }

const OPERATION = 'POST /answers'

export const guarded = (options: ScenarioOptions) =>
  ({ scope: () => 'acme', operation: OPERATION, onError() {}, ...options }) as never

export const serving = (listener: RequestListener): Promise<Served> => listen(http.createServer(listener))

async function writing(response: ServerResponse & { flush?(): void }, context: LiveRouteContext<unknown>, work: Work) {
  response.writeHead(200, EVENTS)
  await work(context, (text) => {
    response.write(text)
    response.flush?.()
  })
  response.end()
}

function onExpressWith(name: string, ...outer: express.RequestHandler[]): WayToStream {
  return {
    name,
    hasContext: true,
    serve(once, options, work) {
      const app = express().set('env', 'test')
      const guard = onExpress.idempotency(once, guarded(options))
      app.post('/answers', ...outer, guard, (req, res) => writing(res, onExpress.onceOf(once, req), work))
      return serving(app)
    },
  }
}

function onHonoWith(helper: typeof onHono.stream, onError?: () => void): WayToStream {
  return {
    name: `${helper.name} on Hono${onError ? ' with onError' : ''}`,
    serve(once, options, work) {
      const app = new Hono().onError((_error, c) => c.json({}, 500))
      app.post('/answers', onHono.idempotency(once, guarded(options)), (c) =>
        helper(c, (stream) => work(onHono.onceOf(once, c), (text) => stream.write(text)), onError),
      )
      return serving(getRequestListener(app.fetch))
    },
  }
}

/** The handler gives its framework a stream, and goes on writing to that. */
function piped(adapter: Adapter): WayToStream {
  return {
    name: `a piped stream on ${adapter.name}`,
    serve: (once, options, work) =>
      adapter.serve(once, [
        {
          path: '/answers',
          options: { ...options, operation: OPERATION },
          async handler({ once: context }) {
            const source = new PassThrough()
            work(context, (text) => source.write(text)).then(
              () => source.end(),
              (error: Error) => source.destroy(error),
            )
            return { status: 200, headers: Object.entries(EVENTS), as: 'broken', source }
          },
        },
      ]),
  }
}

export const WAYS_TO_STREAM: readonly WayToStream[] = [
  {
    name: 'node:http',
    hasContext: true,
    serve: (once, options, work) =>
      serving(
        onNode.idempotency(once, guarded(options), (_request, response, context) => writing(response, context, work)),
      ),
  },
  onExpressWith('Express'),
  onExpressWith('Express behind compression', compression({ threshold: 0 })),
  {
    name: 'the raw response of Fastify',
    hasContext: true,
    async serve(once, options, work) {
      const app = Fastify()
      app.post('/answers', onFastify.idempotency(once, guarded(options)), async (request, reply) => {
        await writing(reply.raw, onFastify.onceOf(once, request), work)
        return await reply
      })
      await app.ready()
      return await listen(app.server)
    },
  },
  onHonoWith(onHono.stream),
  onHonoWith(onHono.streamText),
  onHonoWith(onHono.streamSSE),
  onHonoWith(onHono.streamText, () => {}),
  ...ADAPTERS.map(piped),
]
