import { randomBytes } from 'node:crypto'
import { defineDrill } from 'effectively-once/testing'
import mysql, { type RowDataPacket } from 'mysql2/promise'

/** A new database for each run, on the test server that MYSQL_URL names. */
async function database() {
  const url = new URL(process.env['MYSQL_URL'] ?? '')
  const admin = await mysql.createConnection(url.href)
  const name = `drill_${randomBytes(6).toString('hex')}`
  await admin.query(`create database ${name}`)
  await admin.query(`use ${name}`)
  await admin.query('create table orders (id serial, ref varchar(40))')
  url.pathname = name
  return {
    url: url.href,
    async count() {
      const [rows] = await admin.query<RowDataPacket[]>('select id from orders')
      return rows.length
    },
    async stop() {
      await admin.query(`drop database ${name}`)
      await admin.end()
    },
  }
}

export default defineDrill({
  provider: database,
  start({ providerUrl }) {
    const pool = mysql.createPool(providerUrl)
    return async ({ ref }: { ref: string }) => {
      const [found] = await pool.execute<RowDataPacket[]>('select id from orders where ref = ?', [ref])
      if (found.length === 0) await pool.execute('insert into orders (ref) values (?)', [ref])
    }
  },
  deliver: { job: { ref: 'order-1' } },
  effects: ({ provider }) => provider.count(),
})
