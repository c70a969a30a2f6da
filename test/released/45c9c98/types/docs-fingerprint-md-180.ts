import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

const once = createOnce({
  store: postgres(new pg.Pool({ connectionString: process.env.DATABASE_URL })),
  secrets: {
    current: '2026-06',
    keys: {
      '2026-06': Buffer.from(process.env.FINGERPRINT_2026_06 ?? '', 'base64'), // at least 16 bytes
      '2025-12': Buffer.from(process.env.FINGERPRINT_2025_12 ?? '', 'base64'),
    },
  },
})

export {}
