/**
 * Message cost: microseconds of CPU for each message, in each process on its way. Unlike a rate, it means something on a busy
 * machine.
 *
 * @module
 */

import type { BenchBroker } from './broker.ts'
import { mainThreadCpu, programCpu } from './cpu.ts'
import type { BenchDatabase } from './database.ts'
import { median } from './paired.ts'

type Cost = Readonly<Record<'client' | 'mainThread' | 'server' | 'broker', number>>

/** The runs of one side of a comparison. */
export class MessageCosts {
  readonly #read: () => Cost
  readonly #runs: Cost[] = []

  constructor({ database, broker }: { readonly database: Pick<BenchDatabase, 'cpu'>; readonly broker: BenchBroker }) {
    this.#read = () => ({ ...database.cpu.read(), mainThread: mainThreadCpu(), broker: programCpu(broker.program) })
  }

  async measure<Value>(messages: number, run: () => Promise<Value>): Promise<Value> {
    const before = this.#read()
    const value = await run()
    const after = this.#read()
    const each = (part: keyof Cost) => (after[part] - before[part]) / messages
    this.#runs.push({
      client: each('client'),
      mainThread: each('mainThread'),
      server: each('server'),
      broker: each('broker'),
    })
    return value
  }

  /** Medians. */
  toString(): string {
    const us = (part: keyof Cost) => median(this.#runs.map((run) => run[part])).toFixed(1)
    return `${us('client')} us Node.js (main thread ${us('mainThread')}) + ${us('server')} us database + ${us('broker')} us broker`
  }
}
