/** The row is deleted after the broker has confirmed the message. A crash in between sends a copy with the same id. */
import { setTimeout as sleep } from 'node:timers/promises'
import { defineDrill } from 'effectively-once/testing'
import express from 'express'
import { channelOf, publish } from './broker.ts'
import { poolOf } from './plumbing.ts'

export default defineDrill({
  setUp: `create table users (name text primary key);
    create table outbox (id uuid primary key default gen_random_uuid(), body jsonb not null)`,
  async start({ databaseUrl, amqpUrl }) {
    const pool = poolOf(databaseUrl)
    const channel = await channelOf(amqpUrl)
    async function relay(): Promise<void> {
      const { rows } = await pool.query('select id, body from outbox limit 100')
      for (const { id, body } of rows) {
        await publish(channel, 'signed-up', id, body)
        await pool.query('delete from outbox where id = $1', [id])
      }
    }
    async function poll(): Promise<never> {
      for (;;) {
        await sleep(200)
        await relay().catch(console.error)
      }
    }
    void poll()

    const app = express()
    app.post('/users', express.json(), async (request, response) => {
      const signUp = `with added as (insert into users (name) values ($1) on conflict do nothing returning name)
        insert into outbox (body) select to_jsonb(added) from added`
      await pool.query(signUp, [request.body.name])
      response.sendStatus(201)
    })
    return app
  },
  deliver: { path: '/users', body: { name: 'anna' } },
  effects: { users: 'select count(*) from users', announced: { queue: 'signed-up' } },
})
