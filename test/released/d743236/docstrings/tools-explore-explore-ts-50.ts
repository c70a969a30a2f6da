
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { explore, fakeProvider } from 'effectively-once/testing'
const shop = { once, booking: once.define('seat.book', { handler: (_op, seat: string) => seat }) }
declare const openShop: (pool: pg.Pool, url: string) => typeof shop, books: () => void
declare const job: { scope: string; key: string }, payload: string
await explore({
  provider: () => fakeProvider(),
  app: ({ pool, provider }) => openShop(pool, provider.url),
  start: ({ booking }) => booking.start({ ...job, payload }),
  possible: { cancel: ({ booking }) => booking.cancel(job) },
  check: books,
})

export {}
