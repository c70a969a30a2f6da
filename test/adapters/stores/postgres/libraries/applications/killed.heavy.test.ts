/** Services as users of eight libraries write them, on a guarded pool: killed after their COMMIT, before the answer. */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import pg from 'pg'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { command } from '../../../../../support/built.ts'
import { migratedDatabase } from '../../../../../support/database.ts'
import { send } from '../../../../../support/http/client.ts'
import { firstInCi } from '../../../../../support/sized.ts'

const SERVER = fileURLToPath(new URL('server.mjs', import.meta.url))
const ARTICLES = ['pen', 'ink']
const CUSTOMERS = 30

let database: Awaited<ReturnType<typeof migratedDatabase>>
let observer: pg.Pool
const children: ChildProcess[] = []

beforeEach(async () => {
  command()
  database = await migratedDatabase()
  observer = new pg.Pool({ connectionString: database.url, max: 1 })
  await observer.query(`
    create table orders (id serial primary key, customer text not null);
    create table items (id serial primary key, order_id int not null references orders, article text not null);
    create table stock (article text primary key, pieces int not null check (pieces >= 0));
    create table visits (id serial primary key, customer text not null);
    insert into stock values ('pen', 100), ('ink', 100)`)
})
afterEach(async () => {
  for (const child of children.splice(0)) child.kill('SIGKILL')
  await observer.end()
  await database.drop()
})

async function serve(...args: readonly string[]): Promise<{ readonly port: number; readonly exit: Promise<unknown> }> {
  const child = spawn(process.execPath, [SERVER, database.url, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  const exit = once(child, 'exit')
  const [port] = (await once(child.stdout, 'data')) as [Buffer]
  return { port: Number(port), exit }
}

/** Committed rows: visits, orders, items of whole orders, and articles that were taken from the stock. */
async function stored(): Promise<unknown> {
  const { rows } = await observer.query(`
    select (select count(*)::int from visits) as visits, (select count(*)::int from orders) as orders,
      (select count(*)::int from (select from items group by order_id having count(*) = 2) as whole) as whole,
      (select 200 - sum(pieces)::int from stock) as sold`)
  return rows[0]
}

const orders = (n: number) => ({ visits: n, orders: n, whole: n, sold: n * ARTICLES.length })

test.each(firstInCi(3, ['pg', 'drizzle', 'prisma', 'kysely', 'knex', 'typeorm', 'sequelize', 'mikro-orm']))(
  '%s: killed before the answer nothing of an order is there; sent again it is placed once, and so are many at once',
  async (library) => {
    const post = (port: number, key: string) =>
      send(port, { path: '/orders', key, body: JSON.stringify({ customer: key, articles: ARTICLES }) })
    const key = randomUUID()
    const dying = await serve(library, 'dies')
    await expect(post(dying.port, key)).rejects.toThrow()
    await dying.exit
    expect(await stored()).toEqual(orders(0))

    const { port } = await serve(library)
    const first = await post(port, key)
    expect(first.status).toBe(201)
    const again = await post(port, key)
    expect([again.status, again.text, again.headers['idempotent-replayed']]).toEqual([201, first.text, 'true'])
    expect(await stored()).toEqual(orders(1))

    const keys = Array.from({ length: CUSTOMERS }, () => randomUUID())
    const placed = await Promise.all(
      keys.map(async (one) => [(await post(port, one)).status, (await post(port, one)).status]),
    )
    expect(placed).toEqual(keys.map(() => [201, 201]))
    expect(await stored()).toEqual(orders(1 + CUSTOMERS))
  },
)
