/** Fleet: the processes of the fail-over soak, and their warnings. */
import type { History } from '../history.ts'
import { Slot } from '../processes.ts'

export const NAMES: readonly string[] = ['api-1', 'api-2', 'worker-1', 'worker-2', 'relay-1', 'consumer-1']

interface FleetOptions {
  readonly script: string
  readonly env: Readonly<Record<string, string>>
  /** One for each API. */
  readonly ports: readonly number[]
  readonly history: History
}

export class Fleet {
  /** The code of each warning. */
  readonly warnings: string[] = []
  /** For each warning of a proven loss, the start of its window in milliseconds since 1970. */
  readonly lostFrom: number[] = []
  /** The processes that have ended by themselves. */
  readonly crashed: string[] = []
  readonly #options: FleetOptions
  #slots: readonly Slot[] = []
  #isDeploying = false

  constructor(options: FleetOptions) {
    this.#options = options
  }

  /** Does nothing while they run. */
  async start(): Promise<void> {
    if (this.#slots.length > 0) return
    const { script, env, ports, history } = this.#options
    this.#slots = NAMES.map((name, at) => {
      let starts = 0
      return new Slot(name, script, { ...env, NAME: name, PORT: String(ports[at]) }, (line) => {
        if (line === 'ready' && ++starts > 1 && !this.#isDeploying) this.crashed.push(name)
        const [word, reference = ''] = line.split(' ')
        if (word === 'called') history.add({ kind: 'called', at: performance.now(), by: name, reference })
        if (!line.startsWith('{')) return
        const { code, message } = JSON.parse(line) as { code: string; message: string }
        this.warnings.push(code)
        if (code === 'commits-lost' && !message.includes('may have lost'))
          this.lostFrom.push(Date.parse(/from (\S+Z)/.exec(message)?.[1] ?? '') || Date.now())
        history.add({ kind: 'warned', at: performance.now(), by: name, code, message })
      })
    })
    await Promise.all(this.#slots.map((slot) => slot.ready()))
  }

  /** Replaces an API and a worker. */
  async deploy(): Promise<void> {
    this.#isDeploying = true
    await Promise.all(this.#slots.filter(({ name }) => name.endsWith('-2')).map((slot) => slot.replace()))
    this.#isDeploying = false
  }

  async stop(): Promise<void> {
    await Promise.all(this.#slots.map((slot) => slot.end()))
    this.#slots = []
  }
}
