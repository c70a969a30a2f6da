/** A gate that a handler waits at, so that a test knows that it has started. */
export class Latch {
  reached: Promise<void>
  open: () => void = () => {}
  readonly #opened: Promise<void>
  #reach: () => void = () => {}

  constructor() {
    this.reached = new Promise((resolve) => {
      this.#reach = resolve
    })
    this.#opened = new Promise((resolve) => {
      this.open = resolve
    })
  }

  async wait(): Promise<void> {
    this.#reach()
    await this.#opened
  }
}
