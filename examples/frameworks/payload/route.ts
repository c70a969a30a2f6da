// In a Payload project this is app/(payload)/api/[...slug]/route.ts. `next build` loads it, and so needs the database.
import { createOnce } from 'effectively-once'
import { idempotency } from 'effectively-once/fetch'
import { postgres } from 'effectively-once/postgres'
import config from './config.ts'
import { getPayload, REST_POST } from './stand-in.ts' // yours: 'payload' and '@payloadcms/next/routes'

type Handler = ReturnType<typeof REST_POST>

// #region guard
const payload = await getPayload({ config, cron: true }) // start timers outside requests
const scopes = new WeakMap<Request, string>()
const guard = idempotency(
  createOnce({ store: postgres(payload.db.pool) }),
  {
    operation: 'api',
    scope: (request) => scopes.get(request)!,
    authorizeReplay: () => true, // the scope is authenticated
    commitOn: () => true, // Payload does its own rollbacks
  },
  (request, _, run: (request: Request) => Promise<Response>) => run(request),
)
const SIGN_IN = /^(login|logout|refresh-token|(forgot|reset)-password|unlock|verify)$/i

function guarded(handler: Handler): Handler {
  return async (request, context) => {
    const run = (own: Request) => handler(own, context)
    const isSignIn = (await context.params).slug?.some((part) => SIGN_IN.test(part))
    if (isSignIn || !request.headers.has('idempotency-key')) return run(request)
    const { user } = await payload.auth({ headers: request.headers })
    if (!user) return run(request)
    scopes.set(request, `${user.collection}:${user.id}`)
    return guard(request, run)
  }
}

export const POST = guarded(REST_POST(config)) // likewise PATCH, PUT and DELETE
// #endregion
