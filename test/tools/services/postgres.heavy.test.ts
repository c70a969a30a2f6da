/** The private PostgreSQL of `effectively-once/testing`, when it is killed or cannot start. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { crashServer } from '../../support/services/crash.ts'

test('a server that does not start says why, and can still be stopped', { timeout: 60_000 }, async () => {
  const server = await startPostgres({ forgetful: true })
  crashServer(server.dataDir)
  await writeFile(join(server.dataDir, 'postgresql.conf'), 'no_such_setting = 1\n')
  await expect(server.start()).rejects.toThrow(/postgres did not start:.*no_such_setting/s)
  await server.stop()
})
