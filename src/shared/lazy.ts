/**
 * Lazy: code that a first transaction does not need is loaded on demand, so that importing the core is cheap.
 *
 * Arguments are checked before that, by code that is already loaded.
 *
 * @module
 */

export class Lazy<Value> {
  #value: Value | undefined
  #making: Promise<Value> | undefined
  readonly #make: () => Promise<Value>

  /** @param make - Has the `import('./name.ts')` written out, so that bundlers see it. */
  constructor(make: () => Promise<Value>) {
    this.#make = make
  }

  /** Without waiting; undefined before its first use. */
  get value(): Value | undefined {
    return this.#value
  }

  /**
   * Calls continue in their order, including those that arrive during loading.
   *
   * @throws when it cannot be loaded; the next use tries again.
   */
  async get(): Promise<Value> {
    this.#making ??= this.#load()
    return await this.#making
  }

  async #load(): Promise<Value> {
    try {
      this.#value = await this.#make()
      return this.#value
    } catch (cause) {
      this.#making = undefined
      const hint = 'If the package was updated while this process was running, restart the process.'
      throw new Error(`A file of effectively-once cannot be loaded. ${hint}`, { cause })
    }
  }
}
