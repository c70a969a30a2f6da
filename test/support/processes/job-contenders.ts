/** Sixteen contenders for each of some operations without an owner (`id/token`); prints the answer to each. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'

const [, , connectionString, ...operations] = process.argv
const pool = new pg.Pool({ connectionString, max: 12, pipeline: true })
const { jobs } = postgres(pool)
const answers: Record<string, string[]> = {}
await Promise.all(
  Array.from({ length: 16 }, async () => {
    for (const operation of operations) {
      const [id = '', former = ''] = operation.split('/')
      const job = { id, former, token: randomUUID(), leaseMs: 60_000, claimsMax: 3 }
      const { kind } = await jobs.takeOver(job)
      answers[id] = [...(answers[id] ?? []), kind]
    }
  }),
)
console.log(JSON.stringify(answers))
await pool.end()
