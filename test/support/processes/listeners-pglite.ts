/** Places three orders in the given folder, and kills itself after a listener has written the second one. */
import type pg from 'pg'
import { pglite } from '../../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { openShop, place, TABLES } from '../scenes/listener-shop.ts'

const pool = pglite(process.argv[2], { quiet: true }) as unknown as pg.Pool
await postgres(pool).migrate()
await pool.query(TABLES)
await openShop(pool, (number) => number === 2 && process.kill(process.pid, 'SIGKILL'))
await place(pool, [1, 2, 3])
