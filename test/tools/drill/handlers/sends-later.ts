/** Answers first and calls the provider a moment later, without an idempotency key. */
import { createServer } from 'node:http'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'
import { fakeProvider } from '../../../../tools/testing/index.ts'

const file: DrillFile = {
  setUp: 'create table mails (ref text primary key, sent boolean not null default false)',
  provider: () => fakeProvider(),
  start({ databaseUrl, providerUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    const send = async (): Promise<void> => {
      const { rows } = await pool.query('select ref from mails where not sent')
      for (const { ref } of rows) {
        const body = JSON.stringify({ reference: ref, amount: 1, currency: 'eur' })
        const headers = { 'content-type': 'application/json' }
        const { ok } = await fetch(`${providerUrl}/effects`, { method: 'POST', headers, body })
        if (ok) await pool.query('update mails set sent = true where ref = $1', [ref])
      }
    }
    const later = (): unknown =>
      setTimeout(
        () =>
          void send()
            .catch(() => {})
            .finally(later),
        300,
      )
    later()
    return createServer((_request, response) => {
      pool.query("insert into mails values ('m-1') on conflict do nothing").then(
        () => response.writeHead(201).end(),
        () => response.writeHead(503).end(),
      )
    })
  },
  deliver: { path: '/mails' },
  effects: ({ provider }) => (provider as Awaited<ReturnType<typeof fakeProvider>>).count(),
}

export default file
