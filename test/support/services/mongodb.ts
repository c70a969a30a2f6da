/** Private MongoDB deployments with transactions and fail points: their own folders and ports, loopback only, no passwords. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Document, MongoClient } from 'mongodb'
import { folderOf } from '../../../scripts/servers/programs.ts'
import { type NodePorts, reservePorts } from '../../../tools/services/reserved-ports.ts'
import { watchFolder } from '../../../tools/services/watchdog.ts'

/** `one` and `three` are replica sets. `sharded` is mongos with two shards. `standalone` has no transactions. */
export type MongoShape = 'one' | 'three' | 'sharded' | 'standalone'

export interface MongoNode {
  readonly port: number
  /** Sends a command to the database `admin` of this node alone, such as `configureFailPoint`. */
  admin(command: Document): Promise<Document>
  /** With SIGKILL. */
  kill(): Promise<void>
  /** After `kill`, with the same data and port. */
  restart(): Promise<void>
}

export interface MongoDeployment {
  /** Without a database. */
  readonly url: string
  /** The nodes of the replica set, or the two shards. */
  readonly nodes: readonly MongoNode[]
  /** Waits until a living node takes writes. */
  primary(): Promise<MongoNode>
  /** Starts another mongos of a sharded deployment, and returns its address. */
  addRouter(): Promise<string>
  stop(): Promise<void>
}

/** The server is killed when the pipe from this process closes. The shell ends with the server. */
const SCRIPT = 'exec 3<&0; "$@" & server=$!; (read -r _ <&3; kill -KILL $server) & wait $server; kill $!'
const START_MS = 180_000

/**
 * @param parameters - Server parameters of each mongod, such as `transactionLifetimeLimitSeconds`.
 * @param parent - The folder in which the deployment creates its own.
 */
export async function startMongo(
  shape: MongoShape = 'one',
  parameters: Readonly<Record<string, number | string>> = {},
  parent: string = tmpdir(),
): Promise<MongoDeployment> {
  const folder = await mkdtemp(join(parent, 'effectively-once-mongodb-'))
  const unwatch = watchFolder(folder)
  const all: Server[] = []
  const reserved: NodePorts[] = []
  const stop = async () => {
    await Promise.all(all.map((server) => server.kill()))
    for (const ports of reserved) ports.release()
    await rm(folder, { recursive: true, force: true })
    unwatch()
  }
  const start = async (program: string, ...options: string[]) => {
    // A port that the system hands out could go to another socket while a killed node is down.
    const ports = await reservePorts()
    reserved.push(ports)
    const server = new Server(program, ports.port, folder, options)
    all.push(server)
    await server.restart()
    return server
  }
  const settings = Object.entries(parameters).map(([name, value]) => `--setParameter=${name}=${value}`)
  const set = async (name: string, size: number, ...role: string[]) => {
    const options = [`--replSet=${name}`, '--oplogSize=128', ...role, ...settings]
    const nodes = await Promise.all(Array.from({ length: size }, () => start('mongod', ...options)))
    await nodes[0]?.admin({
      replSetInitiate: {
        _id: name,
        members: nodes.map(({ port }, _id) => ({ _id, host: `127.0.0.1:${port}` })),
        settings: { electionTimeoutMillis: 4_000, heartbeatIntervalMillis: 500, catchUpTimeoutMillis: 1_000 },
      },
    })
    await primaryOf(nodes)
    return nodes
  }
  const startRouter = (config: Server[]) => start('mongos', `--configdb=config/${hostsOf(config)}`)
  const deployment = (url: string, nodes: Server[], config: Server[] = []) => ({
    url,
    nodes,
    primary: () => primaryOf(nodes),
    addRouter: async () => `mongodb://${hostsOf([await startRouter(config)])}/`,
    stop,
  })
  try {
    if (shape === 'standalone') {
      const server = await start('mongod', ...settings)
      return deployment(`mongodb://${hostsOf([server])}/`, [server])
    }
    if (shape !== 'sharded') {
      const nodes = await set('rs', shape === 'one' ? 1 : 3)
      return deployment(`mongodb://${hostsOf(nodes)}/?replicaSet=rs`, nodes)
    }
    const [config, ...shards] = await Promise.all([
      set('config', 1, '--configsvr'),
      set('shard0', 1, '--shardsvr'),
      set('shard1', 1, '--shardsvr'),
    ])
    const router = await startRouter(config)
    for (const [index, shard] of shards.entries()) await router.admin({ addShard: `shard${index}/${hostsOf(shard)}` })
    return deployment(`mongodb://${hostsOf([router])}/`, shards.flat(), config)
  } catch (error) {
    await stop()
    throw error
  }
}

class Server implements MongoNode {
  readonly port: number
  readonly #folder: string
  readonly #command: readonly string[]
  #shell: ChildProcess | undefined

  constructor(program: string, port: number, parent: string, options: readonly string[]) {
    const installed = folderOf('mongodb')
    if (installed === undefined) throw new Error('MongoDB is not installed (npm run test:servers -- mongodb)')
    this.port = port
    this.#folder = join(parent, String(port))
    this.#command = [
      join(installed, 'bin', program),
      `--port=${port}`,
      '--bind_ip=127.0.0.1',
      '--nounixsocket',
      '--quiet',
      `--logpath=${this.#folder}/log`,
      '--logappend',
      '--setParameter=enableTestCommands=1',
      '--setParameter=diagnosticDataCollectionEnabled=false',
      ...(program === 'mongod' ? [`--dbpath=${this.#folder}`, '--wiredTigerCacheSizeGB=0.25'] : []),
      ...options,
    ]
  }

  get isAlive(): boolean {
    return this.#shell?.exitCode === null && this.#shell.signalCode === null
  }

  async admin(command: Document): Promise<Document> {
    const client = new MongoClient(`mongodb://127.0.0.1:${this.port}/?directConnection=true`)
    try {
      return await client.db('admin').command(command)
    } finally {
      await client.close()
    }
  }

  async kill(): Promise<void> {
    const shell = this.isAlive ? this.#shell : undefined
    this.#shell = undefined
    if (shell === undefined) return
    shell.stdin?.end()
    await once(shell, 'exit')
  }

  async restart(): Promise<void> {
    await mkdir(this.#folder, { recursive: true })
    this.#shell = spawn('/bin/sh', ['-c', SCRIPT, 'mongodb', ...this.#command], { stdio: ['pipe', 'ignore', 'ignore'] })
    const deadlineMs = performance.now() + START_MS
    for (; this.isAlive && performance.now() < deadlineMs; await sleep(100)) {
      if (await this.admin({ ping: 1 }).catch(() => undefined)) return
    }
    const log = await readFile(`${this.#folder}/log`, 'utf8').catch(() => '')
    // After a fatal error the log goes on with a long stack trace or a shutdown.
    const errors = log.match(/^.*"s":"[EF]".*$/gm)?.join('\n')
    const how = this.isAlive ? 'did not start in time' : 'ended at its start'
    throw new Error(`MongoDB ${how} on port ${this.port}: ${errors?.slice(0, 2_000) ?? log.slice(-2_000)}`)
  }
}

async function primaryOf(nodes: readonly Server[]): Promise<Server> {
  for (const deadlineMs = performance.now() + START_MS; performance.now() < deadlineMs; await sleep(100)) {
    for (const node of nodes.filter(({ isAlive }) => isAlive)) {
      if ((await node.admin({ hello: 1 }).catch(() => undefined))?.['isWritablePrimary'] === true) return node
    }
  }
  throw new Error('MongoDB elected no primary')
}

function hostsOf(nodes: readonly Server[]): string {
  return nodes.map(({ port }) => `127.0.0.1:${port}`).join(',')
}
