/** Kafka Connect with Debezium's connector for PostgreSQL, on loopback. It ends with this process. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { freePort } from '../../../tools/services/postgres.ts'
import { watchFolder } from '../../../tools/services/watchdog.ts'
import { GROUP_SCRIPT, kafkaJava } from './kafka.ts'

export interface DebeziumService {
  /** Starts the worker and its connector, also after `kill`. Does not wait for them. */
  start(): Promise<void>
  /** SIGKILL. The stored offsets stay. */
  kill(): Promise<void>
  hasOffsets(): Promise<boolean>
  /** As `DELETE /connectors/outbox/offsets`. Call it after `kill`. */
  resetOffsets(): Promise<void>
  /** The end of the worker's output. */
  log(): Promise<string>
  stop(): Promise<void>
}

export interface DebeziumOptions {
  /** The folder of the program `debezium`. */
  readonly program: string
  readonly brokers: readonly string[]
  readonly connector: Readonly<Record<string, string>>
  readonly env: Readonly<Record<string, string>>
  /** By default no offset is stored before a kill, so the next start sends everything again. */
  readonly offsetFlushMs?: number
}

export async function debeziumService(options: DebeziumOptions): Promise<DebeziumService> {
  const { program, brokers, connector, env, offsetFlushMs = 3_600_000 } = options
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-debezium-'))
  const unwatch = watchFolder(folder)
  const [worker, config, log] = [join(folder, 'worker'), join(folder, 'connector.json'), join(folder, 'log')]
  await writeFile(config, JSON.stringify({ name: 'outbox', ...connector }))
  const java = kafkaJava()
  java.push(`${java.pop()}${delimiter}${join(program, 'libs', '*')}`, 'org.apache.kafka.connect.cli.ConnectStandalone')
  let running: { readonly pid: number; readonly ended: Promise<unknown> } | undefined

  const kill = async () => {
    if (running === undefined) return
    process.kill(-running.pid, 'SIGKILL')
    await running.ended
  }
  return {
    kill,
    hasOffsets: async () => existsSync(join(folder, 'offsets')),
    resetOffsets: () => rm(join(folder, 'offsets')),
    log: async () => (await readFile(log, 'utf8')).slice(-6_000),
    async start() {
      await writeFile(worker, workerProperties(brokers, await freePort(), join(folder, 'offsets'), offsetFlushMs))
      const output = await open(log, 'a')
      const shell = spawn('/bin/sh', ['-c', GROUP_SCRIPT, 'connect', 'java', ...java, worker, config], {
        detached: true,
        env: { ...process.env, ...env },
        stdio: ['pipe', output.fd, output.fd],
      })
      await once(shell, 'spawn')
      const ended = once(shell, 'exit').then(() => {
        running = undefined
      })
      running = { pid: Number(shell.pid), ended }
      await output.close()
    },
    async stop() {
      await kill()
      await rm(folder, { recursive: true, force: true })
      unwatch()
    },
  }
}

function workerProperties(brokers: readonly string[], port: number, offsets: string, flushMs: number): string {
  return Object.entries({
    'bootstrap.servers': brokers.join(','),
    listeners: `http://127.0.0.1:${port}`,
    'rest.advertised.host.name': '127.0.0.1',
    'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'config.providers': 'env',
    'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    // The default scans every class of every jar.
    'plugin.discovery': 'service_load',
    'offset.storage.file.filename': offsets,
    'offset.flush.interval.ms': flushMs,
  })
    .map(([name, value]) => `${name}=${value}\n`)
    .join('')
}
