/**
 * Two routes whose 409 is final: /sold-out sends it to every request, /orders to each repeat of a completed request.
 */
import { createServer } from 'node:http'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const INSERT = 'insert into decisions (key) values ($1) on conflict do nothing'

/** @param afterError - The status and text with which it answers an error of the database. */
export function conflicting(path: '/sold-out' | '/orders', afterError: [number, string] = [503, '']): DrillFile {
  return {
    setUp: 'create table decisions (key text primary key)',
    start({ databaseUrl }) {
      const pool = new pg.Pool({ connectionString: databaseUrl })
      pool.on('error', () => {})
      return createServer((request, response) => {
        pool.query(INSERT, [request.headers['idempotency-key']]).then(
          ({ rowCount }) => {
            if (request.url === '/sold-out') response.writeHead(409).end('sold out')
            else if (rowCount === 1) response.writeHead(201).end('ordered')
            else response.writeHead(409).end('there is such an order')
          },
          () => response.writeHead(afterError[0]).end(afterError[1]),
        )
      })
    },
    deliver: { path, headers: { 'idempotency-key': 'k-1' } },
    effects: 'select count(*) from decisions',
    settleMs: 1_000,
  }
}
