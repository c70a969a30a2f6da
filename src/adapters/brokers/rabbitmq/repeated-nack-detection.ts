/**
 * Repeated nack detection: decides when a channel that keeps getting them is replaced.
 *
 * At its first message for a quorum queue, a channel of RabbitMQ 3.10 notes the queue's leader. If that node has just died, the
 * channel nacks all later messages too, also after the election (`enqueue` in rabbit_fifo_client.erl). A full queue looks the
 * same, and no new channel helps it, so each replacement doubles the wait limit.
 *
 * @module
 */

const WAIT_LIMIT_MS = { min: 5_000, max: 80_000 }

export class Nacks {
  #firstAtMs: number | undefined
  #waitLimitMs = WAIT_LIMIT_MS.min
  #needsNewChannel = false

  get needsNewChannel(): boolean {
    return this.#needsNewChannel
  }

  note(nowMs: number): void {
    this.#firstAtMs ??= nowMs
    this.#needsNewChannel = nowMs - this.#firstAtMs >= this.#waitLimitMs
  }

  /** Call it for each new channel. */
  forget(): void {
    this.#waitLimitMs = this.#needsNewChannel ? Math.min(2 * this.#waitLimitMs, WAIT_LIMIT_MS.max) : WAIT_LIMIT_MS.min
    this.#firstAtMs = undefined
    this.#needsNewChannel = false
  }
}
