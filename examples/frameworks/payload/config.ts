// Install the releases of pg and @types/pg that Payload's adapter uses, or their types differ.
import { guardedPool } from 'effectively-once/postgres'
import pg from 'pg'
import { postgresAdapter } from './stand-in.ts' // yours: '@payloadcms/db-postgres'

const pool = { connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 10_000 }

// #region pool
const Pool = new Proxy(pg.Pool, { construct: (_, [options]) => guardedPool(new pg.Pool(options)) })
const db = postgresAdapter({ pool, pg: { ...pg, Pool } })
// #endregion

export default { db } // yours: buildConfig({ db, collections })
