/**
 * Copies of a private PostgreSQL: a hot standby that can lag and be promoted, and a base backup that can be restored. Real, because
 * a stand-in would prove nothing.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import pg from 'pg'
import { pause } from '../../../src/shared/waiting.ts'
import { CLOSING_MS } from '../../../tools/services/closing-clients.ts'
import { freePort, type PostgresService } from '../../../tools/services/postgres.ts'
import { watchFolder } from '../../../tools/services/watchdog.ts'
import { movingAddress } from './moving-address.ts'

export type Primary = Pick<PostgresService, 'url' | 'port' | 'dataDir'>

/** It can be the primary of a further copy. */
export interface Copy extends Primary {
  /** Connection string of another database on this server. */
  urlOf(database: string): string
  /** Ends it at once, and keeps its folder until `stop`. */
  kill(): Promise<void>
  /** Shuts it down cleanly, and starts it on another port. */
  reboot(): Promise<Copy>
  stop(): Promise<void>
}

export interface Standby extends Copy {
  /** Waits until everything that the primary has committed so far can be read here. */
  caughtUp(): Promise<void>
  /** Catches up, and then receives nothing more. */
  lag(): Promise<void>
  promote(): Promise<void>
}

export interface Backup {
  /** Once only. A disk's snapshot keeps its timeline, and a restore to a point in time gets a new one. */
  restore(as?: 'snapshot' | 'point-in-time'): Promise<Copy>
}

const START_MS = 30_000
const WRITES = 'ready to accept connections'

export async function startStandby(primary: Primary): Promise<Standby> {
  const link = await movingAddress(primary)
  const { username, password } = new URL(primary.url)
  const start = await copyOf(primary)
  const conninfo = `primary_conninfo=host=127.0.0.1 port=${link.port} user=${username} password=${password}`
  const copy = await start([conninfo], 'ready to accept read-only connections', 'standby.signal')
  const catchUp = () => caughtUp(primary.url, copy.urlOf('postgres'))
  return {
    ...copy,
    caughtUp: catchUp,
    lag: () => catchUp().then(() => link.silence()),
    async promote() {
      const client = new pg.Client({ connectionString: copy.url })
      await client.connect()
      try {
        await client.query('select pg_promote()')
      } finally {
        await client.end()
      }
      link.close()
    },
    stop: () => copy.stop().finally(() => link.close()),
  }
}

export async function takeBackup(primary: Primary): Promise<Backup> {
  const start = await copyOf(primary)
  const recovery = ['restore_command=false', 'recovery_target=immediate', 'recovery_target_action=promote']
  return { restore: (as) => (as === 'point-in-time' ? start(recovery, WRITES, 'recovery.signal') : start([], WRITES)) }
}

/** Copies the server, and returns the function that starts the copy. */
async function copyOf(primary: Primary) {
  // Beside the primary's folder: in memory where that one is.
  const folder = await mkdtemp(join(dirname(primary.dataDir), '..', 'effectively-once-standby-'))
  const unwatch = watchFolder(folder)
  await chmod(folder, 0o755)
  const dataDir = join(folder, 'data')
  await copyData(primary, dataDir)
  const owner = await stat(primary.dataDir)
  const [binary = ''] = (await readFile(join(primary.dataDir, 'postmaster.opts'), 'utf8')).split(' ')
  const asOwner = process.getuid?.() === 0 ? { uid: owner.uid, gid: owner.gid } : {}
  const common = ['listen_addresses=127.0.0.1', 'unix_socket_directories=', 'max_connections=300', 'fsync=off']

  return async function start(settings: readonly string[], readyLine: string, signalFile?: string): Promise<Copy> {
    if (signalFile !== undefined) await writeFile(join(dataDir, signalFile), '')
    if (asOwner.uid !== undefined) await once(spawn('chown', ['-R', `${owner.uid}:${owner.gid}`, dataDir]), 'exit')
    const port = await freePort()
    const flags = [...common, 'wal_keep_size=128MB', ...settings].flatMap((setting) => ['-c', setting])
    const server = spawn(binary, ['-D', dataDir, '-p', String(port), ...flags], {
      stdio: ['ignore', 'ignore', 'pipe'],
      ...asOwner,
    })
    await ready(server, readyLine)
    const end = async (signal: NodeJS.Signals) => {
      if (server.exitCode !== null || server.signalCode !== null) return
      const gone = once(server, 'exit')
      server.kill(signal)
      // First as long as clients are leaving, then without them.
      const cut = setTimeout(() => server.kill('SIGINT'), CLOSING_MS)
      await gone.finally(() => clearTimeout(cut))
    }
    const url = Object.assign(new URL(primary.url), { port: String(port) }).href
    return {
      url,
      port,
      dataDir,
      urlOf: (database) => Object.assign(new URL(url), { pathname: database }).href,
      kill: () => end('SIGQUIT'),
      reboot: () => end('SIGINT').then(() => start([], 'ready to accept connections')),
      stop: () =>
        end('SIGTERM')
          .then(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }))
          .then(unwatch),
    }
  }
}

/** Copies the data directory between the start and the stop of a backup, as pg_basebackup does. */
async function copyData(primary: Primary, dataDir: string): Promise<void> {
  const client = new pg.Client({ connectionString: primary.url })
  await client.connect()
  try {
    // PostgreSQL 15 renamed both functions.
    const isOld = (await client.query(`select from pg_proc where proname = 'pg_start_backup'`)).rowCount !== 0
    await client.query(
      isOld ? `select pg_start_backup('standby', true, false)` : `select pg_backup_start('standby', true)`,
    )
    const left = new Set(['postmaster.pid', 'postmaster.opts', 'pg_wal'])
    await mkdir(dataDir)
    await copyInto(
      dataDir,
      primary.dataDir,
      (await readdir(primary.dataDir)).filter((name) => !left.has(name)),
    )
    await chmod(dataDir, 0o700)
    const { rows } = await client.query<{ labelfile: string }>(
      isOld ? 'select labelfile from pg_stop_backup(false, false)' : 'select labelfile from pg_backup_stop(false)',
    )
    // A restore needs the log up to the end of the backup.
    await copyInto(dataDir, primary.dataDir, ['pg_wal'])
    await writeFile(join(dataDir, 'backup_label'), rows[0]?.labelfile ?? '')
  } finally {
    await client.end()
  }
}

/** On a busy machine Node's own `cp` needs half a minute for so many files. A file may vanish meanwhile, which the log repairs. */
async function copyInto(target: string, cwd: string, names: readonly string[]): Promise<void> {
  const copying = spawn('cp', ['-Rp', ...names, target], { cwd, env: { ...process.env, LC_ALL: 'C' } })
  const errors = (await text(copying.stderr)).split('\n').filter((line) => !/^$|No such file/.test(line))
  if (errors.length > 0) throw new Error(errors.join('\n'))
}

function ready(server: ChildProcess, line: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = ''
    const timer = setTimeout(() => server.kill('SIGKILL'), START_MS)
    server.stderr?.on('data', (chunk: Buffer) => {
      log = `${log}${chunk.toString()}`.slice(-4_000)
      if (!log.includes(line)) return
      clearTimeout(timer)
      resolve()
    })
    server.once('exit', () => reject(new Error(`the copy did not start:\n${log}`)))
  })
}

async function caughtUp(primaryUrl: string, standbyUrl: string): Promise<void> {
  const [primary, standby] = [primaryUrl, standbyUrl].map((url) => new pg.Client({ connectionString: url }))
  if (primary === undefined || standby === undefined) return
  await Promise.all([primary.connect(), standby.connect()])
  try {
    // A record of our own: an idle primary writes the next one after a quarter of a minute.
    const { rows } = await primary.query<{ lsn: string }>(`select pg_logical_emit_message(true, 'test', '') as lsn`)
    const until = performance.now() + START_MS
    for (;;) {
      const { rows: seen } = await standby.query<{ done: boolean }>('select pg_last_wal_replay_lsn() >= $1 as done', [
        rows[0]?.lsn,
      ])
      if (seen[0]?.done === true) return
      if (performance.now() > until) throw new Error('the standby does not catch up')
      await pause(10)
    }
  } finally {
    await Promise.all([primary.end(), standby.end()])
  }
}
