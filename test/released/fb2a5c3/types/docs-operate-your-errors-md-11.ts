
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const tracker: { captureException(error: unknown, context: { tags: Record<string, string> }): void }
declare const count: (event: string, name: string) => void
{
const once = createOnce({
  store: postgres(pool),
  logger: console,
  onError: (error, about) => tracker.captureException(error, { tags: about }),
  errorDetails: true,
})
once.subscribe(({ event, name }) => count(event, name))
}

export {}
