/** Processes: kept running, killed and stopped. */
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface, type Interface } from 'node:readline'
import { bounded, pause } from '../../src/shared/waiting.ts'

/** Longer than the leases of relays and consumers, and often than the rest of a job's lease. */
const STOPPED_MS = 2_500
const READY_WITHIN_MS = 60_000
const HOLDS_WITHIN_MS = 10_000

/** Keeps one process running: a killed process gets a successor. */
export class Slot {
  readonly name: string
  readonly #script: string
  readonly #env: Readonly<Record<string, string>>
  readonly #onLine: (line: string) => void
  #child: ChildProcess | undefined
  #lines: Interface | undefined
  #ready: Promise<unknown> = Promise.resolve()
  #closed: Promise<unknown> = Promise.resolve()
  #ended = false
  stopped = false

  constructor(
    name: string,
    script: string,
    env: Readonly<Record<string, string>>,
    onLine: (line: string) => void = () => {},
  ) {
    this.name = name
    this.#script = script
    this.#env = env
    this.#onLine = onLine
    this.#start()
  }

  /** Whether it can be killed. */
  get isUp(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  async ready(): Promise<void> {
    await bounded(this.#ready, READY_WITHIN_MS)
  }

  /** Makes the process signal itself after its next write to the hot document. After false it still may, so kill it. */
  async signalWhileHolding(signal: 'SIGKILL' | 'SIGSTOP'): Promise<boolean> {
    await this.ready()
    this.#child?.stdin?.write(`${signal}\n`)
    const holds = await bounded(this.#prints('holds'), HOLDS_WITHIN_MS)
    return holds.kind === 'done' && holds.value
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

  /** Ends the process in order, as a deploy does, and waits for its successor. */
  async replace(): Promise<void> {
    const former = this.#child
    former?.kill('SIGTERM')
    while (this.#child === former) await pause(50)
    await this.ready()
  }

  async end(): Promise<void> {
    this.#ended = true
    this.kill()
    await this.#closed
  }

  /** False if the current process ends without printing the word. */
  #prints(word: string): Promise<boolean> {
    return new Promise((resolve) => {
      this.#lines?.on('line', (line) => line === word && resolve(true))
      void this.#closed.then(() => resolve(false))
    })
  }

  #start(): void {
    const child = spawn(process.execPath, ['--enable-source-maps', this.#script], {
      env: { ...process.env, ...this.#env },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#child = child
    this.#lines = createInterface(child.stdout).on('line', this.#onLine)
    this.#closed = new Promise((resolve) => child.once('close', resolve))
    this.#ready = this.#prints('ready')
    child.stdin.on('error', () => {})
    child.on('error', () => {})
    child.once('exit', () => {
      if (!this.#ended) setTimeout(() => this.#ended || this.#start(), 100)
    })
  }
}
