/** The shop of ./any-release-shop.ts on the PostgreSQL of DATABASE_URL, for ./start.ts. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { shopOn } from './any-release-shop.ts'
import { answerCalls } from './calls.ts'

const { DATABASE_URL = '' } = process.env
const once = createOnce({ store: postgres(new pg.Pool({ connectionString: DATABASE_URL })) })

answerCalls(shopOn(once, (tx, note) => tx.query('insert into notes values ($1, $2)', [note.what, note.process])))
