/**
 * Secret hashes for workers: the secrets of one endpoint, for a worker. It has no post that it could give to a function `secrets`.
 *
 * @module
 */

import type { WebhookRequest } from '../../http/webhook/provider.ts'

const ENDPOINTS_MAX = 10_000

type Endpoint = string | undefined
type LookUp = (request: WebhookRequest, endpoint: Endpoint) => Promise<readonly string[]>

export class LookedUpHashes {
  readonly #lookUp: LookUp
  /** Of the last verified post, for a function that reads the headers or the query. */
  readonly #last: Map<Endpoint, readonly string[]> = new Map()

  constructor(lookUp: LookUp) {
    this.#lookUp = lookUp
  }

  remember(endpoint: Endpoint, hashes: readonly string[]): void {
    if (this.#last.size === ENDPOINTS_MAX) this.#last.clear()
    this.#last.set(endpoint, hashes)
  }

  /** Empty if they are not known. */
  async of(endpoint: Endpoint, path: string): Promise<readonly string[]> {
    const found = await this.#lookUp({ url: path, headers: {} }, endpoint).catch(() => [])
    return [...found, ...(this.#last.get(endpoint) ?? [])]
  }
}
