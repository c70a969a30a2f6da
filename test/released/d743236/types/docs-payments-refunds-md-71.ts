
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
type Upload = { id: string }
declare const releaseCredits: (tx: unknown, upload: Upload) => Promise<void>
declare const embeddingOf: (upload: Upload) => import('effectively-once').EffectOptions<string, number[]>

{
const ingest = once.define('ingest', {
  key: (upload: Upload) => upload.id,
  whenCancelled: 'compensate',
  async handler(op, upload) {
    op.onRejected('release', () => op.transaction('release', ({ tx }) => releaseCredits(tx, upload)))
    await op.effect('embed', embeddingOf(upload))
  },
})
}

export {}
