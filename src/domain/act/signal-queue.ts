/**
 * Signal queue: a process sends its signals to one job one after another, where concurrent ones would spend their tries on each other.
 * MongoDB aborts all writers of the job's document but one, and on any store only one message gets the next number.
 *
 * @module
 */

export class SignalQueue {
  /** By job: whether the last signal in its queue got through. */
  readonly #last = new Map<string, Promise<boolean>>()

  /** After a failure or `busy` the waiting signals start together, because their waits for a held job would add up. */
  send<T>(id: string, attempt: () => Promise<T | 'busy'>): Promise<T | 'busy'> {
    const before = this.#last.get(id) ?? Promise.resolve(true)
    const answer = before.then(attempt)
    const gotThrough = answer.then(
      (found) => found !== 'busy',
      () => false,
    )
    const last = before.then((isMoving) => isMoving && gotThrough)
    this.#last.set(id, last)
    void last.then(() => this.#last.get(id) === last && this.#last.delete(id))
    return answer
  }
}
