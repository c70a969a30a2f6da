/** Runs the listeners of ../scenes/listener-shop.ts, and kills itself after it has sent the given number of queries. */
import pg from 'pg'
import { openShop } from '../scenes/listener-shop.ts'

const pool = new pg.Pool({ connectionString: process.argv[2] })
let left = Number(process.argv[3])
pool.on('connect', (client) => {
  const query = client.query.bind(client)
  Reflect.set(client, 'query', (...args: unknown[]): unknown => {
    const answer: unknown = Reflect.apply(query, client, args)
    left -= 1
    if (left === 0) process.kill(process.pid, 'SIGKILL')
    return answer
  })
})
const listeners = await openShop(pool)
await listeners.drain()
await listeners.stop()
await pool.end()
