/** The note is only a log. A repeat is recognised by `handled_at`, which is committed together with the work. */
import { defineDrill } from 'effectively-once/testing'
import express from 'express'
import { poolOf, transaction } from './plumbing.ts'

export default defineDrill({
  setUp: `create table webhooks (id text primary key, body jsonb not null, handled_at timestamptz);
    create table plans (customer text primary key, months int not null);
    insert into plans values ('anna', 0)`,
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    const app = express()
    app.post('/webhooks', express.json(), async ({ body: event }, response) => {
      const note = 'insert into webhooks (id, body) values ($1, $2) on conflict (id) do nothing'
      await pool.query(note, [event.id, event])
      await transaction(pool, async (client) => {
        // A second request waits for the lock on this row, and then finds it handled.
        const take = 'update webhooks set handled_at = now() where id = $1 and handled_at is null'
        const { rowCount } = await client.query(take, [event.id])
        if (rowCount === 0) return
        await client.query('update plans set months = months + 1 where customer = $1', [event.customer])
      })
      response.sendStatus(204)
    })
    return app
  },
  deliver: { path: '/webhooks', body: { id: 'event-1', type: 'invoice.paid', customer: 'anna' } },
  effects: 'select months from plans',
})
