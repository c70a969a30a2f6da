/**
 * Statement names: prepared statements belong to a connection, but all connections share one session. So each name gets
 * an alias in the session.
 *
 * @module
 */

import { type Frame, frame, textAt } from './frame.ts'

export class StatementNames {
  readonly #connection: number
  readonly #aliases = new Map<string, string>()

  constructor(connection: number) {
    this.#connection = connection
  }

  /** The message with the alias in place of the name. */
  aliased({ type, bytes }: Frame): Buffer {
    switch (type) {
      // Parse: name, text, types.
      case 'P': {
        const name = textAt(bytes, 5)
        return name.text === '' ? bytes : frame(type, this.#alias(name.text), bytes.subarray(name.next))
      }
      // Bind: portal, name, values.
      case 'B': {
        const portal = textAt(bytes, 5)
        const name = textAt(bytes, portal.next)
        return name.text === '' ? bytes : frame(type, portal.text, this.#alias(name.text), bytes.subarray(name.next))
      }
      // Describe and Close: S for a statement, P for a portal; name.
      case 'D':
      case 'C': {
        const name = textAt(bytes, 6)
        const named = bytes[5] === 0x53 && name.text !== ''
        return named ? frame(type, Buffer.from('S'), this.#alias(name.text)) : bytes
      }
      default:
        return bytes
    }
  }

  /** Messages that close all prepared statements; undefined if there is no such statement. */
  closing(): Buffer | undefined {
    if (this.#aliases.size === 0) return undefined
    const closes = [...this.#aliases.values()].map((alias) => frame('C', Buffer.from('S'), alias))
    return Buffer.concat([...closes, frame('S')])
  }

  /** Short, because the server cuts long names off. */
  #alias(name: string): string {
    const alias = this.#aliases.get(name) ?? `c${this.#connection}_${this.#aliases.size}`
    this.#aliases.set(name, alias)
    return alias
  }
}
