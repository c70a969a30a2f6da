const { createOnce } = require('effectively-once') // added
const { guardedPool, postgres } = require('effectively-once/postgres') // added
const { Pool } = require('pg')

// removed: exports.pool = new Pool({ connectionString: process.env.DATABASE_URL })
exports.pool = guardedPool(new Pool({ connectionString: process.env.DATABASE_URL })) // added
exports.once = createOnce({ store: postgres(exports.pool) }) // added
