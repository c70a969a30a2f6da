/**
 * A private Redis for tests, examples and drills: its own port and folder, loopback only, nothing saved. A server on the
 * standard port is never used, because it may hold real data.
 *
 * The server runs under a small shell that watches the pipe to this process, and kills the server if this process ends
 * for any reason.
 *
 * @module
 */

import { spawn } from 'node:child_process'
import { access, constants, copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, delimiter, join } from 'node:path'
import { pause } from '../../src/shared/waiting.ts'
import { freePort } from './postgres.ts'
import { answerTo } from './readiness.ts'

/** A running private server. */
export interface RedisService {
  readonly host: string
  readonly port: number
  readonly url: string
  /** The file that the command SAVE writes. */
  readonly dump: string
  /** Kills the server and removes its folder. */
  stop(): Promise<void>
}

const PROGRAMS = ['redis-server', 'valkey-server']

/** The path of an installed Redis or Valkey, or undefined. */
export async function findRedis(): Promise<string | undefined> {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((entry) => entry !== '')
  for (const folder of [...folders, '/usr/bin', '/usr/local/bin', '/opt/homebrew/bin']) {
    for (const path of PROGRAMS.map((program) => join(folder, program))) {
      const found = await access(path, constants.X_OK).then(
        () => true,
        () => false,
      )
      if (found) return path
    }
  }
  return undefined
}

/** The shell ends with the server, and the server ends when the pipe closes. */
const SCRIPT = `
{ "$1" --port "$2" --bind 127.0.0.1 --save '' --appendonly no --dir "$3" --logfile "$3/redis.log"; kill -KILL 0; } &
read -r _
rm -rf "$3"
kill -KILL 0
`
const DUMP = 'dump.rdb'
const START_MS = 20_000
/** Another process can take a free port before the server does. */
const STARTS_MAX = 3

/**
 * Starts a private server.
 *
 * @param dump - The `dump` of another server, whose keys this one starts with.
 * @throws {Error} Redis is not installed, or does not answer within 20 s.
 */
export async function startRedis(dump?: string): Promise<RedisService> {
  const server = await findRedis()
  if (server === undefined) throw new Error('no redis-server is installed')
  for (let starts = 0; starts < STARTS_MAX; starts += 1) {
    const service = await startOnce(server, dump)
    if (service !== undefined) return service
  }
  throw new Error(`${server} exits as soon as it is started`)
}

/** Undefined if the server has exited. */
async function startOnce(server: string, dump: string | undefined): Promise<RedisService | undefined> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-redis-'))
  if (dump !== undefined) await copyFile(dump, join(folder, DUMP))
  const port = await freePort()
  const child = spawn('/bin/sh', ['-c', SCRIPT, 'redis', server, String(port), folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  let hasEnded = false
  const ended = new Promise<void>((resolve) => {
    child.once('exit', () => resolve())
    child.once('error', () => resolve())
  }).then(() => {
    hasEnded = true
  })
  child.unref()
  const stop = async () => {
    child.ref()
    try {
      if (child.pid !== undefined && !hasEnded) process.kill(-child.pid, 'SIGKILL')
    } catch {
      // It is gone already.
    }
    await ended
    await rm(folder, { recursive: true, force: true })
  }
  const deadline = performance.now() + START_MS
  // The folder shows that the answer comes from this server, and PING that it has loaded its keys.
  while (
    (await answerTo('CONFIG GET dir\r\n', port))?.includes(basename(folder)) !== true ||
    (await answerTo('PING\r\n', port))?.startsWith('+PONG') !== true
  ) {
    const hasExited = hasEnded
    if (hasExited || performance.now() > deadline) {
      await stop()
      if (hasExited) return undefined
      throw new Error(`the Redis server did not answer within ${START_MS} ms`)
    }
    await pause(10)
  }
  return { host: '127.0.0.1', port, url: `redis://127.0.0.1:${port}`, dump: join(folder, DUMP), stop }
}
