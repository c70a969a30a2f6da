/**
 * Session on replay: a repeat must not save the session that middleware loaded for it. Nor must a request that has failed.
 *
 * A repeat that has waited holds the session as it was before the first request changed it, and always ends after that
 * request. Saving it would fill a paid cart again, or undo a logout. The session stays readable, for logs and error handlers.
 * Libraries are recognised by their members; none is imported.
 *
 * @module
 */

import { isObject } from '../../shared/unknown-values.ts'

/** @param request - The framework's request, or the context of Koa or Hono. */
export function leaveSessionUnsaved(request: unknown): void {
  if (!isObject(request)) return
  // hono-sessions
  const ofHono = 'finalized' in request && typeof request['get'] === 'function' && request['get']('session')
  if (isObject(ofHono) && 'isStale' in ofHono) return replace(ofHono, 'isStale', () => false)
  if (!('session' in request)) return
  // koa-session keeps its state under a symbol, and `commit` both stores the session and sets its cookie.
  for (const symbol of Object.getOwnPropertySymbols(request)) {
    const state = request[symbol]
    if (isObject(state) && 'initFromExternal' in state) return replace(state, 'commit', () => Promise.resolve())
  }
  const { session, sessionID } = request
  if (!isObject(session)) return
  // express-session neither saves, touches nor sets a cookie unless the id is a primitive string. Its documented
  // way, unsetting `session`, would destroy the stored session under `unset: 'destroy'`.
  if (typeof sessionID === 'string') request['sessionID'] = Object(sessionID)
  // @fastify/session skips a session without this id. Its cookie would bring back the id from before a login.
  else if ('encryptedSessionId' in session) replace(session, 'encryptedSessionId', undefined)
  // @fastify/secure-session
  else if ('changed' in session && 'deleted' in session && 'touch' in session) session['changed'] = false
  // cookie-session
  else if ('isChanged' in session && 'isPopulated' in session) replace(session, 'isChanged', false)
}

/** Not enumerable, so that it is no entry of the session. */
function replace(target: object, name: string, value: unknown): void {
  Reflect.defineProperty(target, name, { value, configurable: true, writable: true })
}
