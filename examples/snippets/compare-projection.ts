/** Compares a table with its projection in another database, a page at a time. */
import { pglite } from 'effectively-once/pglite'

const [source, projection] = [pglite(), pglite()] // servers: new pg.Pool({ connectionString })
await source.query(`create table orders as
  select n as id, 'paid' as state from generate_series(1, 2500) n where n <> 7`)
await projection.query(`create table order_view as
  select n as id, case n when 1500 then 'open' else 'paid' end as state
  from generate_series(1, 2499) n union all select 1001, 'paid'`)

/** An id, and the value of each row that has it. */
type Entry = { id: number; values: string[] }

/** Both lists need the same order. For ids of text, sort with `collate "C"`. */
async function* entries(pool: typeof source, table: string): AsyncGenerator<Entry, undefined> {
  for (let after: number | undefined = 0; after !== undefined;) {
    const { rows }: { rows: Entry[] } = await pool.query<Entry>(
      `select id, array_agg(state) as values from ${table}
       where id > $1 group by id order by id limit 1000`,
      [after],
    )
    yield* rows
    after = rows.at(-1)?.id
  }
}

async function* differences(ours: AsyncIterator<Entry>, theirs: AsyncIterator<Entry>) {
  let [left, right] = [await ours.next(), await theirs.next()]
  while (!left.done || !right.done) {
    if (right.done || (!left.done && left.value.id < right.value.id)) {
      yield `missing ${left.value.id}`
      left = await ours.next()
    } else if (left.done || right.value.id < left.value.id) {
      yield `unknown ${right.value.id}`
      right = await theirs.next()
    } else {
      const { id, values } = right.value
      if (values.length > 1) yield `twice ${id}`
      else if (values[0] !== left.value.values[0]) yield `another value ${id}`
      left = await ours.next()
      right = await theirs.next()
    }
  }
}

// A message may still be on its way. In production, leave out rows that changed in the last minutes.
const found = differences(entries(source, 'orders'), entries(projection, 'order_view'))
for await (const difference of found) console.log(difference)
await Promise.all([source.end(), projection.end()])

// Output:
// unknown 7
// twice 1001
// another value 1500
// missing 2500
