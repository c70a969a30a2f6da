/** A webhook is noted on arrival, and "noted" counts as "handled": after an error, the sender's retry is skipped. */
import { defineDrill } from 'effectively-once/testing'
import express from 'express'
import { poolOf } from './plumbing.ts'

export default defineDrill({
  setUp: `create table webhooks (id text primary key, body jsonb not null, handled_at timestamptz);
    create table plans (customer text primary key, months int not null);
    insert into plans values ('anna', 0)`,
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    const app = express()
    app.post('/webhooks', express.json(), async ({ body: event }, response) => {
      const note = 'insert into webhooks (id, body) values ($1, $2) on conflict (id) do nothing'
      const { rowCount } = await pool.query(note, [event.id, event])
      if (rowCount === 1) {
        await pool.query('update plans set months = months + 1 where customer = $1', [event.customer])
        await pool.query('update webhooks set handled_at = now() where id = $1', [event.id])
      }
      response.sendStatus(204)
    })
    return app
  },
  deliver: { path: '/webhooks', body: { id: 'event-1', type: 'invoice.paid', customer: 'anna' } },
  effects: 'select months from plans',
})
