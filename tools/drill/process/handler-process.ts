/**
 * Handler process: the drill's handle on one process of the handler, from spawn to exit.
 *
 * @module
 */

import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { handled } from '../../../src/shared/unawaited.ts'
import { bounded } from '../../../src/shared/waiting.ts'
import { watchStopped } from '../../services/watchdog.ts'
import { esbuildOf } from '../file/compile.ts'
import { openFolder } from '../file/folder.ts'
import type { DrillWorld } from '../file/format.ts'
import { builtFile } from './built-file.ts'
import { type Gateway, openGateway, type Route } from './gateway.ts'
import type { FromProcess, ProcessArguments, ToProcess } from './protocol.ts'

export interface HandlerProcess {
  readonly gateway: Gateway
  readonly pid: number
  readonly alive: boolean
  /** Where its server listens; 0 without one. */
  readonly port: number
  /** Resolves when it is dead. */
  readonly ended: Promise<void>
  /** Resolves with the cause if it ends by itself, and never if the drill kills it. */
  readonly died: Promise<string>
  /** The end of its output. */
  readonly output: string
  /** Routes its connections and starts the handler. @throws {Error} That fails or takes too long. */
  start(route: Route, world: DrillWorld, serves: boolean): Promise<void>
  /** Runs one job; rejects if the job fails or the process dies. */
  job(argument: unknown): Promise<void>
  /** Resolves when the process answers or dies. */
  ping(): Promise<void>
  signal(name: NodeJS.Signals): void
  /** SIGKILL; resolves when it is dead. */
  kill(): Promise<void>
  /** Kills the process and its children, and closes its gateway. */
  close(): Promise<void>
}

/** How processes of one drill are started. */
export interface ProcessKind {
  /** The module with the drill, compiled. */
  readonly module: string
  /** The process's entry, compiled. */
  readonly entry: string
  /** Shared by the processes of one drill; see ./load-cache.ts. */
  readonly folder: string
  readonly hosts: readonly string[]
  /** Connection strings whose host and port are replaced by the gateway's. */
  readonly databaseUrl: string
  readonly amqpUrl: string | undefined
  /** Whether REDIS_URL leads to the gateway. */
  readonly redis?: boolean | undefined
  readonly env: Readonly<Record<string, string | undefined>>
}

const LOAD_MS = 60_000
const START_MS = 30_000
const OUTPUT_CHARS = 4_000
const PRINTED_LINES = 30
const DRAIN_MS = 500

/** Starts a process; resolves at once, `start` waits until it has loaded. */
export async function spawnHandler(kind: ProcessKind): Promise<HandlerProcess> {
  const gateway = await openGateway()
  const args: ProcessArguments = {
    module: kind.module,
    folder: kind.folder,
    wirePort: gateway.port,
    outgoingPort: gateway.outgoingPort,
    hosts: kind.hosts,
  }
  const databaseUrl = through(kind.databaseUrl, gateway.port)
  const amqpUrl = kind.amqpUrl === undefined ? '' : through(kind.amqpUrl, gateway.port)
  const redis = kind.redis === true ? { REDIS_URL: redisUrlOf(gateway) } : {}
  const child = fork(kind.entry, [JSON.stringify(args)], {
    execArgv: ['--enable-source-maps'],
    env: { ...kind.env, ...redis, DATABASE_URL: databaseUrl, AMQP_URL: amqpUrl, DRILL: '1' },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    // Keeps Ctrl+C from the process. The drill ends it itself; otherwise its death would look like a crash of the
    // handler.
    detached: true,
  })
  return new ForkedHandler(child, gateway, databaseUrl, amqpUrl)
}

/**
 * Ids of the processes that are not closed yet. They are killed if the drill exits early, because a process in a busy
 * loop does not notice the disconnect, and neither do the handler's own children.
 */
const open = new Set<number>()

function endAll(): void {
  for (const pid of open) endGroup(pid)
}

/** Each process leads a process group, which includes its children. */
function endGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL')
  } catch {
    // The group is already empty.
  }
}

class ForkedHandler implements HandlerProcess {
  readonly gateway: Gateway
  readonly pid: number
  readonly ended: Promise<void>
  readonly died: Promise<string>
  readonly #child: ChildProcess
  readonly #databaseUrl: string
  readonly #amqpUrl: string
  readonly #loaded: Promise<void>
  readonly #drained: Promise<unknown>
  #started: ((message: Extract<FromProcess, { kind: 'started' | 'failed' }>) => void) | undefined
  readonly #jobs = new Map<number, (error: string | undefined) => void>()
  #pings: (() => void)[] = []
  #calls = 0
  #output = ''
  #alive = true
  #killed = false
  #unwatch: (() => void) | undefined
  port = 0

  constructor(child: ChildProcess, gateway: Gateway, databaseUrl: string, amqpUrl: string) {
    this.#child = child
    this.gateway = gateway
    this.pid = child.pid ?? 0
    if (open.size === 0) process.once('exit', endAll)
    if (child.pid !== undefined) open.add(child.pid)
    this.#databaseUrl = databaseUrl
    this.#amqpUrl = amqpUrl
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk: Buffer) => {
        this.#output = `${this.#output}${chunk.toString()}`.slice(-OUTPUT_CHARS)
      })
    }
    this.#drained = new Promise((resolve) => child.once('close', resolve))
    const { promise: loading, resolve: loaded, reject: failed } = Promise.withResolvers<void>()
    this.#loaded = handled(loading)
    const { promise: dying, resolve: died } = Promise.withResolvers<string>()
    this.died = dying
    child.on('message', (raw) => {
      const message = raw as FromProcess
      switch (message.kind) {
        case 'loaded':
          return loaded()
        case 'outgoing':
          return gateway.expect(message.localPort, message)
        case 'pong':
          return this.#answered()
        case 'exiting':
          return died(message.cause)
        case 'done':
          return this.#jobs.get(message.call)?.(message.error)
        case 'failed':
          failed(new Error(message.message))
          return this.#started?.(message)
        case 'started':
          return this.#started?.(message)
      }
    })
    child.on('error', (error) => failed(error))
    this.ended = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        this.#alive = false
        this.#release()
        // The message with the cause may still be in the channel, which closes after it.
        if (signal === null && child.connected) child.once('disconnect', () => setImmediate(died, `exit code ${code}`))
        else if (signal === null) setImmediate(died, `exit code ${code}`)
        else if (signal !== 'SIGKILL' || !this.#killed) died(`signal ${signal}`)
        const message = `the process ended (${signal ?? code})`
        failed(new Error(message))
        this.#started?.({ kind: 'failed', message })
        for (const done of this.#jobs.values()) done(message)
        this.#answered()
        resolve()
      })
    })
  }

  get alive(): boolean {
    return this.#alive
  }

  get output(): string {
    return this.#output
  }

  async start(route: Route, world: DrillWorld, serves: boolean): Promise<void> {
    this.gateway.lead(route)
    const refused = route.refused.then((error) => {
      throw error
    })
    const loaded = this.#loaded.catch((error: Error) => this.#fail(error.message))
    if ((await bounded(Promise.race([loaded, refused]), LOAD_MS)).kind === 'timeout') {
      await this.#fail(`loading the drill file took too long (${LOAD_MS / 1_000} s)`)
    }
    const answer = new Promise<Extract<FromProcess, { kind: 'started' | 'failed' }>>((resolve) => {
      this.#started = resolve
    })
    const redisUrl = world.redisUrl === '' ? '' : redisUrlOf(this.gateway)
    const redirected: DrillWorld = { ...world, databaseUrl: this.#databaseUrl, amqpUrl: this.#amqpUrl, redisUrl }
    this.#send({ kind: 'start', world: redirected, serves })
    const started = await bounded(Promise.race([answer, refused]), START_MS)
    if (started.kind === 'timeout') return this.#fail(`\`start\` took too long (${START_MS / 1_000} s)`)
    if (started.value.kind === 'failed') return this.#fail(`the handler did not start: ${started.value.message}`)
    this.port = started.value.port ?? 0
  }

  /** Ends the process and throws, with its last output. */
  async #fail(message: string): Promise<never> {
    await this.kill()
    // The pipes are read to their end only after the exit. A child of the handler can keep them open.
    await bounded(this.#drained, DRAIN_MS)
    const lines = this.#output.trim().split('\n').slice(-PRINTED_LINES)
    if (lines.join('') === '') throw new Error(message)
    throw new Error([message, 'The handler printed:', ...lines.map((line) => `  ${line}`)].join('\n'))
  }

  job(argument: unknown): Promise<void> {
    this.#calls += 1
    const call = this.#calls
    return new Promise((resolve, reject) => {
      this.#jobs.set(call, (error) => {
        this.#jobs.delete(call)
        if (error === undefined) resolve()
        else reject(new Error(error))
      })
      if (this.#alive) this.#send({ kind: 'job', call, job: argument })
      else this.#jobs.get(call)?.('the process is dead')
    })
  }

  ping(): Promise<void> {
    return new Promise((resolve) => {
      this.#pings.push(resolve)
      if (this.#alive) this.#send({ kind: 'ping' })
      else this.#answered()
    })
  }

  #answered(): void {
    for (const resolve of this.#pings.splice(0)) resolve()
  }

  signal(name: NodeJS.Signals): void {
    if (!this.#alive) return
    // A stopped process cannot notice that the drill has exited.
    if (name === 'SIGSTOP') this.#unwatch ??= watchStopped(this.pid)
    this.#killed ||= name === 'SIGKILL'
    this.#child.kill(name)
    if (name === 'SIGCONT') this.#release()
  }

  #release(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL')
    await this.ended
  }

  async close(): Promise<void> {
    await this.kill()
    if (open.delete(this.pid)) endGroup(this.pid)
    if (open.size === 0) process.removeListener('exit', endAll)
    await this.gateway.close()
  }

  #send(message: ToProcess): void {
    if (this.#child.connected) this.#child.send(message, () => {})
  }
}

const redisUrlOf = ({ port }: Gateway): string => `redis://127.0.0.1:${port}`

function through(url: string, port: number): string {
  const redirected = new URL(url)
  redirected.hostname = '127.0.0.1'
  redirected.port = String(port)
  return redirected.href
}

export interface ProcessEntry {
  readonly path: string
  /** For the files that the processes of one drill share. */
  readonly folder: string
  /** Removes the folder. */
  remove(): Promise<void>
}

/** The entry module of the processes. If the package runs from its sources, the module is compiled first. */
export async function processEntry(): Promise<ProcessEntry> {
  const { path: folder, remove } = await openFolder()
  const built = builtFile('drill/process/child.js')
  if (built !== undefined) return { path: built, folder, remove }
  const source = fileURLToPath(new URL('./child.ts', import.meta.url))
  const path = join(folder, 'child.mjs')
  try {
    const esbuild = await esbuildOf(source)
    if (esbuild === undefined) throw new Error('running from the sources needs tsx')
    await esbuild.build({
      entryPoints: [source],
      outfile: path,
      bundle: true,
      platform: 'node',
      format: 'esm',
      logLevel: 'silent',
    })
  } catch (error) {
    await remove()
    throw error
  }
  return { path, folder, remove }
}
