/** A booking whose process dies inside the call of its refund. Environment: DATABASE_URL. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { bookOrRefund } from '../scenes/refund.ts'

const once = createOnce({ store: postgres(new pg.Pool({ connectionString: process.env['DATABASE_URL'] })) })
await once.run({ scope: 'shop', key: 'killed', payload: null }, (op) =>
  bookOrRefund(op, () => process.kill(process.pid, 'SIGKILL')),
)
