/** A private MariaDB for heavy tests: its own folder and port, loopback only, no passwords. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import { vi } from 'vitest'
import { freePort } from '../../../tools/services/postgres.ts'
import { installedForHeavy } from './heavy.ts'

const SERVER = '/usr/sbin/mariadbd'
/** The server ends when the pipe from this process closes. */
const SCRIPT = '"$@" & read -r _; kill -KILL $!; wait'

export const canStartMariadb: boolean = installedForHeavy('mariadb-server-core', existsSync(SERVER))

export async function startMariadb(): Promise<{ readonly url: string; stop(): Promise<void> }> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-mariadb-'))
  const port = await freePort()
  const options = [
    '--no-defaults',
    `--datadir=${folder}`,
    `--socket=${folder}/socket`,
    `--user=${userInfo().username}`,
    `--port=${port}`,
    '--bind-address=127.0.0.1',
    '--skip-grant-tables',
    '--innodb-log-file-size=4M',
    '--innodb-flush-log-at-trx-commit=0',
  ]
  const shell = spawn('/bin/sh', ['-c', SCRIPT, 'mariadb', SERVER, ...options], { stdio: ['pipe', 'ignore', 'ignore'] })
  const url = `mysql://root@127.0.0.1:${port}/`
  await vi.waitFor(async () => (await mysql.createConnection(url)).end(), { timeout: 60_000 })
  return {
    url,
    async stop() {
      shell.stdin.end()
      await once(shell, 'exit')
      await rm(folder, { recursive: true, force: true })
    },
  }
}
