/** The shop's own table. */
import type pg from 'pg'

export type Tx = pg.PoolClient

// `create index if not exists` would wait for every open write at each start, and block new ones.
export const TABLE = `do $$ begin
  if to_regclass('orders') is null then
    create table orders (id text primary key, seat text not null, state text not null, payment text);
    create unique index taken_seats on orders (seat) where state in ('held', 'sold');
  end if;
end $$`

export async function hold(tx: Tx, order: string, seat: string) {
  const insert = 'insert into orders values ($1, $2, $3) on conflict do nothing'
  const isHeld = (await tx.query(insert, [order, seat, 'held'])).rowCount === 1
  if (!isHeld) await tx.query(insert, [order, seat, 'sold-out'])
  return isHeld
}

export async function offer(tx: Tx, order: string, payment: string) {
  await tx.query('update orders set payment = $2 where id = $1', [order, payment])
}

export async function mark(tx: Tx, order: string, state: 'sold' | 'released') {
  await tx.query('update orders set state = $2 where id = $1', [order, state])
}
