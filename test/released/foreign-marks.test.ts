/** Release 0.2.0 compared the envelopes of other frameworks. Its marks still recognise their messages. */
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { migratedDatabase } from '../support/database.ts'
import { MARKED } from '../support/scenes/foreign-messages.ts'

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url, max: 2 })
await pool.query(readFileSync('test/released/foreign-marks.sql', 'utf8'))
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const secrets = { current: 's', keys: { s: new Uint8Array(32).fill(3) } }

test.each(Object.entries(MARKED))('%s is a duplicate, also with unwrap and secrets', async (name, [sent, options]) => {
  const { messageId: id, ...message } = sent
  for (const unwrap of [false, true]) {
    const once = createOnce({ store: postgres(pool), secrets: unwrap ? secrets : undefined })
    const inbox = once.inbox({ name, ...options, unwrap, whenExpired: 'ignore', handle() {}, onEvent() {} })
    expect(await inbox.receive({ id, ...message })).toEqual({ outcome: 'duplicate' })
  }
})
