/** A private Apache Kafka for heavy tests: KRaft, one node or several, loopback only. It ends with this process. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { folderOf } from '../../../scripts/servers/programs.ts'
import { requireJava } from '../../../scripts/versions/java.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { answerTo } from '../../../tools/services/readiness.ts'
import { type NodePorts, reservePorts } from '../../../tools/services/reserved-ports.ts'
import { watchFolder } from '../../../tools/services/watchdog.ts'

/** The SASL listener takes this login by PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512. */
export const KAFKA_LOGIN = { username: 'shop', password: 'shop-secret' } as const

/** The user that Event Hubs asks for; only by PLAIN. */
const CONNECTION_STRING_LOGIN = { username: '$ConnectionString', password: 'Endpoint=sb://127.0.0.1/' } as const

/** A short life needs neither the optimising compiler nor threads that collect garbage. */
const CHEAP_JAVA = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xshare:auto', '-XX:-UsePerfData']
const CLUSTER_ID = 'ZWZmZWN0aXZlbHktb25jZQ'
const START_MS = 300_000
/** ApiVersions, version 0. A node answers only after the controller has let it in. */
const GREETING = '\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x01\x00\x00'
/** The shell leads a process group. It ends the group when Java ends or when the pipe from this process closes. */
export const GROUP_SCRIPT = '{ trap : TERM; "$@" </dev/null; kill -KILL 0; } & trap "" TERM; read -r _; kill -KILL 0'

export interface KafkaAddresses {
  /** Without a login, as `127.0.0.1:PORT`. */
  readonly brokers: string[]
  /** With {@link KAFKA_LOGIN}, without TLS. */
  readonly saslBrokers: string[]
}

export interface KafkaNode {
  /** Counts from 1. */
  readonly id: number
  readonly port: number
  /** Starts the node again on the same data after `kill`. */
  start(): Promise<void>
  /** SIGKILL. The data stays. */
  kill(): Promise<void>
  /** Shuts the node down as an administrator would, and starts it again. */
  restart(): Promise<void>
}

export interface KafkaService extends KafkaAddresses {
  readonly nodes: readonly KafkaNode[]
  /** Kills all nodes and deletes their data. */
  readonly stop: () => Promise<void>
}

export interface KafkaServiceOptions {
  /** Default 1. Each is broker and controller. */
  readonly nodes?: number
  /** Lines of `server.properties`. Topics are not created at first use unless these say so. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Returns the port that clients of the SASL listener are sent to, such as that of a proxy in front of `port`. */
  readonly advertiseSasl?: (port: number) => Promise<number>
}

/** Arguments of `java` that put Kafka's jars on the class path. A main class or a source file follows them. */
export function kafkaJava(heapMiB: number = 384): string[] {
  const folder = folderOf('kafka')
  if (folder === undefined) throw new Error('Kafka is not installed: npm run test:servers -- kafka')
  requireJava()
  return [...CHEAP_JAVA, `-Xmx${heapMiB}m`, '-Dlog4j2.level=WARN', '-cp', join(folder, 'libs', '*')]
}

/** The node that `EO_KAFKA_PORTS=PLAIN,SASL` names on 127.0.0.1, which saves a start in each run. */
export function runningKafka(): KafkaAddresses | undefined {
  const ports = process.env['EO_KAFKA_PORTS'] ?? ''
  if (ports === '') return undefined
  const [, plain, sasl] = /^(\d+),(\d+)$/.exec(ports) ?? []
  if (plain === undefined) throw new Error('EO_KAFKA_PORTS must be two ports with a comma between them')
  return { brokers: [`127.0.0.1:${plain}`], saslBrokers: [`127.0.0.1:${sasl}`] }
}

export async function startKafka(options: KafkaServiceOptions = {}): Promise<KafkaService> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-kafka-'))
  const unwatch = watchFolder(folder)
  const blocks = await Promise.all(Array.from({ length: options.nodes ?? 1 }, () => reservePorts()))
  const saslPorts = await Promise.all(
    blocks.map(async ({ distPort }) => (await options.advertiseSasl?.(distPort)) ?? distPort),
  )
  const nodes = blocks.map(({ port }, index) => nodeOf(index + 1, port, join(folder, `node-${index + 1}`)))
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.kill()))
    for (const block of blocks) block.release()
    await rm(folder, { recursive: true, force: true, maxRetries: 10 })
    unwatch()
  }
  try {
    for (const [index, block] of blocks.entries()) {
      const path = join(folder, `node-${index + 1}`)
      const own = { 'node.id': index + 1, 'log.dirs': path, ...listeners(block, saslPorts[index]) }
      await format(`${path}.properties`, { ...common(blocks), ...own, ...options.settings })
    }
    await Promise.all(nodes.map((node) => node.start()))
  } catch (error) {
    await stop()
    throw error
  }
  const addresses = (ports: readonly number[]) => ports.map((port) => `127.0.0.1:${port}`)
  return { brokers: addresses(nodes.map(({ port }) => port)), saslBrokers: addresses(saslPorts), nodes, stop }
}

function listeners({ port, distPort, epmdPort }: NodePorts, saslPort = distPort) {
  return {
    listeners: `PLAINTEXT://127.0.0.1:${port},SASL://127.0.0.1:${distPort},CONTROLLER://127.0.0.1:${epmdPort}`,
    'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},SASL://127.0.0.1:${saslPort}`,
  }
}

function common(blocks: readonly NodePorts[]) {
  const replicas = Math.min(blocks.length, 3)
  const scram = 'org.apache.kafka.common.security.scram.ScramLoginModule required;'
  const users = [KAFKA_LOGIN, CONNECTION_STRING_LOGIN].map(({ username, password }) => `user_${username}="${password}"`)
  return {
    'process.roles': 'broker,controller',
    'controller.quorum.voters': blocks.map(({ epmdPort }, index) => `${index + 1}@127.0.0.1:${epmdPort}`).join(','),
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': 'PLAINTEXT',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
    'listener.name.sasl.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${users.join(' ')};`,
    'listener.name.sasl.scram-sha-256.sasl.jaas.config': scram,
    'listener.name.sasl.scram-sha-512.sasl.jaas.config': scram,
    'auto.create.topics.enable': false,
    'default.replication.factor': replicas,
    'offsets.topic.replication.factor': replicas,
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': 1,
    'transaction.state.log.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 0,
    'group.min.session.timeout.ms': 1_000,
    // On a busy machine a node that misses its heartbeats would lose its partitions.
    ...(replicas === 1 ? { 'broker.session.timeout.ms': 60_000 } : {}),
    // After a kill, a node can only register when the session of its last life has ended.
    'initial.broker.registration.timeout.ms': START_MS,
    'log.cleaner.dedupe.buffer.size': 2 * 1024 * 1024,
    'log.cleaner.backoff.ms': 1_000,
    'log.index.size.max.bytes': 64 * 1024,
    'num.network.threads': 1,
    'num.io.threads': 2,
    'background.threads': 2,
  }
}

async function format(file: string, settings: NonNullable<KafkaServiceOptions['settings']>): Promise<void> {
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`)
  await writeFile(file, lines.join(''))
  const login = `[name=${KAFKA_LOGIN.username},password=${KAFKA_LOGIN.password}]`
  const scram = ['256', '512'].flatMap((bits) => ['--add-scram', `SCRAM-SHA-${bits}=${login}`])
  const tool = ['kafka.tools.StorageTool', 'format', '-t', CLUSTER_ID, '-c', file, ...scram]
  await promisify(execFile)('java', [...kafkaJava(), ...tool], { timeout: START_MS })
}

function nodeOf(id: number, port: number, path: string): KafkaNode {
  let running: { readonly pid: number; readonly ended: Promise<unknown> } | undefined

  const end = async (signal: NodeJS.Signals) => {
    if (running === undefined) return
    const { pid, ended } = running
    process.kill(-pid, signal)
    await ended
  }
  const start = async () => {
    if (running !== undefined) throw new Error(`Kafka node ${id} is running already`)
    const log = await open(`${path}.log`, 'a')
    const java = ['java', ...kafkaJava(), 'kafka.Kafka', `${path}.properties`]
    const shell = spawn('/bin/sh', ['-c', GROUP_SCRIPT, 'kafka', ...java], {
      detached: true,
      stdio: ['pipe', log.fd, log.fd],
    })
    await once(shell, 'spawn')
    const ended = once(shell, 'exit').then(() => {
      running = undefined
    })
    running = { pid: Number(shell.pid), ended }
    await log.close()
    const deadline = performance.now() + START_MS
    while ((await answerTo(GREETING, port)) === undefined) {
      if (running === undefined || performance.now() > deadline) {
        throw new Error(`Kafka node ${id} did not start:\n${(await readFile(`${path}.log`, 'utf8')).slice(-3_000)}`)
      }
      await pause(100)
    }
  }
  return { id, port, start, kill: () => end('SIGKILL'), restart: () => end('SIGTERM').then(start) }
}
