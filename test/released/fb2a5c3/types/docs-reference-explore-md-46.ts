
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import type { Finding } from 'effectively-once/testing'
declare const findings: readonly (Finding & { accept(): void })[]
{
for (const finding of findings) if (finding.problem.includes('POST /oauth/token')) finding.accept()
}

export {}
