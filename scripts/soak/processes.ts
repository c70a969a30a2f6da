/** Processes: kept running, killed and stopped. */
import { type ChildProcess, spawn } from 'node:child_process'
import { pause } from '../../src/shared/waiting.ts'

/** Longer than any lease of the soak. */
const STOPPED_MS = 2_500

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
