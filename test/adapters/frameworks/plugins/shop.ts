/**
 * The shop that each framework builds from its usual plugins: CORS, compression, a session, a validator and uploads.
 * The applications use their framework's own types without a cast; `npm run check -- plugins` compiles them.
 *
 * - `POST /login/:user` starts a session.
 * - `POST /shops/:shop/orders` takes `{ text }`, and `POST /uploads` a form with `file`.
 * - `POST /imports` reads its body by the events of the stream, as many small parsers do.
 */
import type { RequestListener } from 'node:http'
import type { Readable } from 'node:stream'
import type pg from 'pg'
import type { LiveOnce } from '../../../../src/index.ts'

export const ORIGIN = 'https://shop.example'
export const SECRET = 'a secret for tests that is long enough'

export interface Saved {
  readonly status: 201 | 503
  readonly body: object
}

/** Writes through the guarded pool. */
export type Save = (text: string) => Promise<Saved>

type Listener = (...args: Parameters<RequestListener>) => unknown

export type Shop = (once: LiveOnce<pg.PoolClient>, save: Save) => Listener | Promise<Listener>

/** Calls `save` from the event `end`. */
export function saveStream(request: Readable, save: Save): Promise<Saved> {
  let text = ''
  request.on('data', (chunk) => {
    text += chunk
  })
  return new Promise((resolve) => request.on('end', () => resolve(save(text))))
}
