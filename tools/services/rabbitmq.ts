/**
 * A private RabbitMQ node for tests, drills and the demo: own node name, data directory, ports and epmd, loopback only.
 * A node on a standard port is never used, because it may hold real data.
 *
 * The node runs with its epmd in a process group of its own, under a small shell that watches the pipe to this process
 * and kills the group if this process ends for any reason. It starts in about a third of the usual time, because the
 * Erlang code path holds only the applications that the broker itself depends on.
 *
 * @module
 */

import { execFile, spawn } from 'node:child_process'
import { chmod, chown, mkdir, mkdtemp, open, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { STOPS_AT_DISPOSAL } from '../../src/shared/disposal.ts'
import { refuseUnknownOptions } from '../../src/shared/options.ts'
import { bounded, pause } from '../../src/shared/waiting.ts'
import { freePort } from './postgres.ts'
import { findRabbit, pathFor, type RabbitSearch, startScriptOf } from './rabbitmq-search.ts'
import { answerTo, isListening } from './readiness.ts'
import { type NodePorts, reservePorts } from './reserved-ports.ts'
import { watchFolder } from './watchdog.ts'

const run = promisify(execFile)

const NODE_NAME = 'effectively-once@localhost'
const COOKIE = '.erlang.cookie'
const START_MS = 90_000
const STOP_MS = 30_000

export interface RabbitServiceOptions {
  /** Port for AMQP on 127.0.0.1. The start fails with EADDRINUSE if it is taken. Default: a free one. */
  readonly port?: number | undefined
  /** Start script of the server, or a link to it. Default: the first on PATH, otherwise the installed one. */
  readonly server?: string | undefined
  /** Additional lines for rabbitmq.conf, for example `{ consumer_timeout: '5000' }`. */
  readonly settings?: Readonly<Record<string, string>> | undefined
  /** Content for advanced.config, as Erlang terms. */
  readonly advanced?: string | undefined
  /** Plugins to enable. Default: none, because they slow down the start. */
  readonly plugins?: readonly string[] | undefined
  /** Time limit for the start, milliseconds. Default 90_000. */
  readonly startTimeoutMs?: number | undefined
}

/** A running private RabbitMQ server. */
export interface RabbitService extends AsyncDisposable {
  /** AMQP URL of the default virtual host, with the user guest. */
  readonly url: string
  readonly port: number
  /** Folder with data, configuration and log. */
  readonly folder: string
  /** AMQP URL of another virtual host. */
  urlOf(vhost: string): string
  /** Starts the server again on the same data after `kill`. Resolves when it accepts connections. */
  start(): Promise<void>
  /** Restarts the server on the same data, as an administrator would. */
  restart(): Promise<void>
  /** Creates virtual hosts for the user guest. */
  addVhosts(names: readonly string[]): Promise<void>
  /** Kills the server with SIGKILL. The data stays. If a quorum queue is new, call `flush` first. */
  kill(): Promise<void>
  /**
   * Writes the list of quorum queues to disk. RabbitMQ 3.10 does that every 500 ms only, and a newer queue does not
   * survive a SIGKILL.
   */
  flush(): Promise<void>
  /** Kills the server and deletes its data. */
  stop(): Promise<void>
  /** Runs rabbitmqctl for this server and returns its output. */
  ctl(...args: readonly string[]): Promise<string>
  /** Switches the memory alarm on or off. It blocks every connection that publishes. */
  memoryAlarm(on: boolean): Promise<void>
  /** Closes all client connections. */
  closeConnections(reason?: string): Promise<void>
}

/**
 * Starts a private RabbitMQ server.
 *
 * @throws {Error} No server is installed, or it did not start in time.
 */
export async function startRabbit(options: RabbitServiceOptions = {}): Promise<RabbitService> {
  const named = options.server ?? (await installedServer())
  const server = (await startScriptOf(named)) ?? named
  const wanted = options.port === undefined ? undefined : await freePort(options.port)
  const ports = await reservePorts()
  try {
    return await startNode(server, { ...ports, port: wanted ?? ports.port }, options)
  } catch (error) {
    ports.release()
    throw error
  }
}

/** @param clusterNode - For a cluster, whose nodes have names of their own and share a cookie and the port of epmd. */
export async function startNode(
  server: string,
  ports: NodePorts,
  options: RabbitServiceOptions,
  clusterNode?: { readonly name: string; readonly cookie: string },
): Promise<RabbitService> {
  const nodeName = clusterNode?.name ?? NODE_NAME
  const { port, epmdPort } = ports
  const owner = await runAs()
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-mq-'))
  watchFolder(folder)
  const home = await trimmedHome(server, folder, options.plugins ?? [])
  const environment = {
    ...(await configure(folder, home, ports, options)),
    PATH: await pathFor(server),
    RABBITMQ_NODENAME: nodeName,
  }
  await chmod(folder, 0o755)
  if (clusterNode !== undefined) await writeFile(join(folder, COOKIE), clusterNode.cookie, { mode: 0o400 })
  for (const name of ['', 'mnesia', 'log', 'enabled_plugins', ...(clusterNode === undefined ? [] : [COOKIE])]) {
    if (owner.uid !== undefined) await chown(join(folder, name), owner.uid, owner.gid)
  }
  const identity = owner.uid === undefined ? {} : owner
  const urlOf = (vhost: string) => `amqp://guest:guest@127.0.0.1:${port}/${encodeURIComponent(vhost)}`
  let group: NodeGroup | undefined

  const ctl = async (...args: readonly string[]) => {
    const { stdout } = await run(join(home, 'sbin', 'rabbitmqctl'), ['-q', ...args], {
      ...identity,
      env: environment,
      cwd: folder,
      timeout: 60_000,
    })
    return stdout
  }
  const kill = async () => {
    if (group === undefined) return
    await group.kill()
    group = undefined
    await portClosed(port)
  }
  const start = async () => {
    if (group !== undefined) throw new Error('the RabbitMQ node is already running')
    group = await startGroup(join(home, 'sbin', 'rabbitmq-server'), folder, environment, epmdPort, identity)
    try {
      await accepting(port, group, options.startTimeoutMs ?? START_MS)
    } catch (error) {
      await kill()
      throw error
    }
  }
  const stop = async () => {
    await kill()
    ports.release()
    await rm(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 })
  }

  try {
    await start()
  } catch (error) {
    await rm(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 })
    throw error
  }
  return {
    url: `amqp://guest:guest@127.0.0.1:${port}`,
    ...STOPS_AT_DISPOSAL,
    port,
    folder,
    urlOf,
    start,
    kill,
    stop,
    ctl,
    async restart() {
      const pid = await readFile(join(folder, 'mnesia', `${nodeName}.pid`), 'utf8')
      // Erlang shuts down cleanly, and then the shell ends the group.
      process.kill(Number(pid), 'SIGTERM')
      if (group !== undefined) await bounded(group.ended, STOP_MS)
      await kill()
      await start()
    },
    async addVhosts(names) {
      // Each start of the control program costs a second of CPU time.
      const terms = names.map(
        (name) =>
          `rabbit_vhost:add(<<"${name}">>, <<"guest">>), ` +
          `rabbit_auth_backend_internal:set_permissions(<<"guest">>, <<"${name}">>, <<".*">>, <<".*">>, <<".*">>, <<"guest">>)`,
      )
      if (terms.length > 0) await ctl('eval', `${terms.join(', ')}.`)
    },
    async flush() {
      await ctl('eval', '[dets:sync(Table) || Table <- dets:all()].')
    },
    async memoryAlarm(on) {
      await ctl('set_vm_memory_high_watermark', on ? '0' : '0.6')
    },
    async closeConnections(reason = 'closed by a test') {
      await ctl('close_all_connections', reason)
    },
  }
}

/** A RabbitMQ server that can be used. */
export interface RabbitObtained {
  readonly url: string
  /** One line that says where the server comes from. */
  readonly how: string
  /** Stops a private server. Does nothing to the server of AMQP_URL. */
  stop(): Promise<void>
}

/**
 * Returns the server of AMQP_URL if that is set, otherwise starts a private one. If that is not possible, `reason` says
 * why in one line.
 */
export async function obtainRabbit(search: RabbitSearch = {}): Promise<RabbitObtained | { readonly reason: string }> {
  refuseUnknownOptions('obtainRabbit', search, ['url'])
  const found = await findRabbit(search)
  if (found.kind === 'none') return { reason: found.reason }
  if (found.kind === 'url') return { url: found.url, how: 'RabbitMQ named by AMQP_URL', stop: async () => {} }
  const node = await startRabbit({ server: found.server })
  return { url: node.url, how: `a private RabbitMQ node (${found.how})`, stop: () => node.stop() }
}

async function installedServer(): Promise<string> {
  const found = await findRabbit({ url: false })
  if (found.kind === 'server') return found.server
  throw new Error(`no RabbitMQ server to start: ${found.kind === 'none' ? found.reason : 'a URL cannot be started'}`)
}

/** The account of the node: the package's own user if we are root, otherwise the current user. */
async function runAs(): Promise<{ uid: number; gid: number } | { uid?: undefined; gid?: undefined }> {
  if (process.getuid?.() !== 0) return {}
  const users = await readFile('/etc/passwd', 'utf8').catch(() => '')
  const fields = users
    .split('\n')
    .find((line) => line.startsWith('rabbitmq:'))
    ?.split(':')
  return fields === undefined ? {} : { uid: Number(fields[2]), gid: Number(fields[3]) }
}

/**
 * A RABBITMQ_HOME whose plugins folder links only the dependencies of `rabbit` and of the wanted plugins. The start
 * spends most of its time searching every folder of the code path for modules and loading them. An installation of
 * another shape (zipped plugins) is used unchanged.
 */
async function trimmedHome(server: string, folder: string, plugins: readonly string[]): Promise<string> {
  const installed = dirname(dirname(server))
  const folderOf = new Map<string, string>()
  const needs = new Map<string, readonly string[]>()
  for (const entry of await readdir(join(installed, 'plugins')).catch(() => [])) {
    const name = entry.replace(/-[^-]*$/, '')
    const text = await readFile(join(installed, 'plugins', entry, 'ebin', `${name}.app`), 'utf8').catch(() => undefined)
    if (text === undefined) continue
    folderOf.set(name, join(installed, 'plugins', entry))
    needs.set(name, (/\{\s*applications\s*,\s*\[([^\]]*)\]/.exec(text)?.[1] ?? '').split(/[\s,']+/))
  }
  if (!folderOf.has('rabbit')) return installed
  const wanted = new Set<string>()
  const queue = ['rabbit', ...plugins]
  for (let name = queue.pop(); name !== undefined; name = queue.pop()) {
    if (wanted.has(name) || !folderOf.has(name)) continue
    wanted.add(name)
    queue.push(...(needs.get(name) ?? []))
  }
  const home = join(folder, 'home')
  await mkdir(join(home, 'plugins'), { recursive: true })
  for (const name of wanted) {
    const target = folderOf.get(name)
    if (target !== undefined) await symlink(target, join(home, 'plugins', basename(target)))
  }
  for (const name of ['sbin', 'escript']) await symlink(join(installed, name), join(home, name))
  return home
}

/** Writes the node's configuration and returns its environment, except PATH and the name: nothing of the machine's own node leaks in. */
async function configure(
  folder: string,
  home: string,
  ports: NodePorts,
  options: RabbitServiceOptions,
): Promise<NodeJS.ProcessEnv> {
  const settings = {
    'listeners.tcp.default': `127.0.0.1:${ports.port}`,
    'log.file': 'false',
    'log.console': 'true',
    'log.console.level': 'info',
    'disk_free_limit.absolute': '50MB',
    ...options.settings,
  }
  for (const name of ['mnesia', 'log']) await mkdir(join(folder, name), { recursive: true })
  const write = (name: string, text: string) => writeFile(join(folder, name), text)
  await write(
    'rabbitmq.conf',
    Object.entries(settings)
      .map(([name, value]) => `${name} = ${value}\n`)
      .join(''),
  )
  await write('enabled_plugins', `[${(options.plugins ?? []).join(',')}].\n`)
  await write('environment.conf', '')
  if (options.advanced !== undefined) await write('advanced.config', options.advanced)
  return {
    LANG: 'C.UTF-8',
    HOME: folder,
    RABBITMQ_SCRIPTS_DIR: join(home, 'sbin'),
    RABBITMQ_PLUGINS_DIR: join(home, 'plugins'),
    RABBITMQ_CONF_ENV_FILE: join(folder, 'environment.conf'),
    RABBITMQ_BASE: folder,
    RABBITMQ_MNESIA_BASE: join(folder, 'mnesia'),
    RABBITMQ_LOG_BASE: join(folder, 'log'),
    RABBITMQ_CONFIG_FILE: join(folder, 'rabbitmq.conf'),
    RABBITMQ_ADVANCED_CONFIG_FILE: join(folder, 'advanced.config'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'enabled_plugins'),
    RABBITMQ_DIST_PORT: String(ports.distPort),
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    // By default rabbitmqctl listens on every interface, on one of eleven ports that all nodes share.
    RABBITMQ_CTL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    RABBITMQ_CTL_DIST_PORT_MIN: '0',
    RABBITMQ_CTL_DIST_PORT_MAX: '0',
    // By default every node binds its first scheduler to the first core, however busy that core is.
    RABBITMQ_SCHEDULER_BIND_TYPE: 'u',
    ERL_EPMD_PORT: String(ports.epmdPort),
    ERL_EPMD_ADDRESS: '127.0.0.1',
  }
}

interface NodeGroup {
  readonly log: string
  readonly ended: Promise<void>
  exited(): boolean
  kill(): Promise<void>
}

/** The shell leads the group. It ends it when the server ends or when the pipe from this process closes. */
const GROUP_SCRIPT = `
epmd -port "$2" -address 127.0.0.1 </dev/null >/dev/null 2>&1 &
{ "$1" </dev/null; kill -KILL 0; } &
read -r _
kill -KILL 0
`

async function startGroup(
  server: string,
  folder: string,
  environment: NodeJS.ProcessEnv,
  epmdPort: number,
  identity: { readonly uid?: number; readonly gid?: number },
): Promise<NodeGroup> {
  const log = join(folder, 'node.log')
  const output = await open(log, 'a')
  const child = spawn('/bin/sh', ['-c', GROUP_SCRIPT, 'rabbitmq', server, String(epmdPort)], {
    ...identity,
    cwd: folder,
    env: environment,
    detached: true,
    stdio: ['pipe', output.fd, output.fd],
  })
  let ended = false
  const exit = new Promise<void>((resolve) => {
    const done = () => {
      ended = true
      resolve()
    }
    child.once('exit', done)
    child.once('error', done)
  })
  child.stdin?.on('error', () => {})
  child.unref()
  await output.close()
  return {
    log,
    ended: exit,
    exited: () => ended,
    async kill() {
      if (child.pid !== undefined && !ended) {
        child.ref()
        try {
          process.kill(-child.pid, 'SIGKILL')
        } catch {
          // The group is gone already.
        }
      }
      await exit
    },
  }
}

/** Waits until the port answers the AMQP greeting. */
async function accepting(port: number, group: NodeGroup, timeoutMs: number): Promise<void> {
  const deadline = performance.now() + timeoutMs
  while ((await answerTo('AMQP\x00\x00\x09\x01', port)) === undefined) {
    if (group.exited() || performance.now() > deadline) {
      const tail = (await readFile(group.log, 'utf8').catch(() => '')).split('\n').slice(-15).join('\n')
      const what = group.exited() ? 'ended while starting' : `did not accept connections within ${timeoutMs} ms`
      throw new Error(`the RabbitMQ node ${what}; end of its log:\n${tail}`)
    }
    await pause(25)
  }
}

/** Only the shell is our child, and it ends before the kernel has closed the sockets of the larger Erlang process. */
async function portClosed(port: number): Promise<void> {
  const deadline = performance.now() + STOP_MS
  while (performance.now() < deadline && (await isListening(port))) await pause(10)
}
