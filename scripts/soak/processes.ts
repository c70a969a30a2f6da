/** Processes: kept running, killed and stopped. */
import { type ChildProcess, spawn } from 'node:child_process'
import { pause } from '../../src/shared/waiting.ts'
import { crashBackend, crashServer, isRunning } from '../../test/support/services/crash.ts'
import type { PostgresService } from '../../tools/services/postgres.ts'

/** Longer than any lease of the soak. */
const STOPPED_MS = 2_500
/** On a busy machine killed backends take their time to go. */
const RESTART_MS = 60_000

/** Keeps one process running: a killed process gets a successor. */
export class Slot {
  readonly name: string
  readonly #script: string
  readonly #env: Readonly<Record<string, string>>
  #child: ChildProcess | undefined
  #ended = false
  stopped = false

  constructor(name: string, script: string, env: Readonly<Record<string, string>>) {
    this.name = name
    this.#script = script
    this.#env = env
    this.#start()
  }

  /** Whether it can be killed. */
  get isUp(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  kill(): void {
    this.#child?.kill('SIGKILL')
  }

  /** Stops the process for longer than its leases, then lets it continue while its successors run. */
  async freeze(): Promise<void> {
    const child = this.#child
    this.stopped = true
    child?.kill('SIGSTOP')
    await pause(STOPPED_MS)
    child?.kill('SIGCONT')
    this.stopped = false
  }

  end(): void {
    this.#ended = true
    this.kill()
  }

  #start(): void {
    const child = spawn(process.execPath, ['--enable-source-maps', this.#script], {
      env: { ...process.env, ...this.#env },
      stdio: ['pipe', 'ignore', 'inherit'],
    })
    this.#child = child
    child.on('error', () => {})
    child.once('exit', () => {
      if (!this.#ended) setTimeout(() => this.#ended || this.#start(), 100)
    })
  }
}

/** Kills the server as a power cut would (SIGKILL of the postmaster and its backends), and starts it again. */
export async function killServer(server: PostgresService): Promise<void> {
  crashServer(server.dataDir)
  await started(server)
}

/** Starts the server again if it has ended, which it does if its recovery process is killed. */
export async function revive(server: PostgresService): Promise<void> {
  if (!isRunning(server.dataDir)) await started(server)
}

async function started(server: PostgresService): Promise<void> {
  const giveUpAt = performance.now() + RESTART_MS
  for (;;) {
    try {
      return await server.start()
    } catch (error) {
      // Shared memory of backends that are about to end is still in use.
      if (performance.now() > giveUpAt) throw error
      await pause(200)
    }
  }
}

/** Kills one backend; the server then ends all connections and recovers. */
export function killBackend(server: PostgresService, random: () => number): void {
  crashBackend(server.dataDir, (count) => Math.floor(random() * count))
}
