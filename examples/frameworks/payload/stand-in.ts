/**
 * Stands for Payload 3, which is too large to install for a test. Like Payload, it makes its own pool, starts its timer on first use,
 * puts the user on the request, and commits writes before it responds with 400 or 401.
 */
import { AsyncResource } from 'node:async_hooks'
import type pg from 'pg'

interface Adapter {
  readonly pool: pg.PoolConfig
  readonly pg: typeof pg
}

interface Config {
  readonly db: Adapter
}

interface Payload {
  readonly db: { readonly pool: pg.Pool }
  auth(request: { headers: Headers }): Promise<{ user: { collection: string; id: number } | null }>
  /** One tick of the job timer, in the async context that has started the timer. */
  tick?: () => Promise<unknown>
}

export const postgresAdapter = (adapter: Adapter): Adapter => adapter

let started: Payload | undefined

export async function getPayload({ config, cron }: { config: Config; cron?: boolean }): Promise<Payload> {
  started ??= { db: { pool: new config.db.pg.Pool(config.db.pool) }, auth }
  const { pool } = started.db
  if (cron === true) started.tick ??= AsyncResource.bind(() => pool.query("insert into notes (text) values ('tick')"))
  return started
}

export const REST_POST =
  (config: Config) =>
  async (request: Request, { params }: { params: Promise<{ slug?: string[] }> }): Promise<Response> => {
    const { db } = await getPayload({ config, cron: true })
    Object.assign(request, await auth(request))
    const note = (text: string) => db.pool.query('insert into notes (text) values ($1) returning id', [text])
    if ((await params).slug?.[1]?.toLowerCase() === 'login') {
      await note('wrong password')
      return new Response(null, { status: 401 })
    }
    const { text, status = 201 } = (await request.json()) as { text: string; status?: number }
    return Response.json((await note(text)).rows[0], { status })
  }

/** A token is the collection, the id, and any further text. */
async function auth({ headers }: { headers: Headers }): ReturnType<Payload['auth']> {
  const [collection, id] = headers.get('authorization')?.split(' ') ?? []
  return { user: collection === undefined ? null : { collection, id: Number(id) } }
}
