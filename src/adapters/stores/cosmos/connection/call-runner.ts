/**
 * Call runner: the two containers, their checked settings, and the store's clock. Every request goes through `call`.
 *
 * @module
 */

import type { MigrateOptions, MigrationReport } from '../../../../contracts/store/migration.ts'
import { bounded } from '../../../../shared/waiting.ts'
import { FORMAT } from '../documents.ts'
import type { CosmosContainer, CosmosResponse } from '../driver-types.ts'
import { errorOf, errorOfCreating, Overdue, statusOf } from './classify.ts'
import { checkOwn, type Layout, layoutOf, OWN_SETTINGS } from './settings-check.ts'

/** The client alone would wait a minute for each of eleven tries. The service ends a request after five seconds. */
const REQUEST_MS_MAX = 15_000
/** A `Date` header has whole seconds, and a server may renew it only once a second. */
const DATE_BEHIND_MS_MAX = 2_000

export class Account {
  readonly container: CosmosContainer
  readonly own: CosmosContainer
  #layout: Promise<Layout> | undefined
  #offsetMs = 0

  constructor(container: CosmosContainer, own: CosmosContainer) {
    this.container = container
    this.own = own
  }

  /** The process clock, corrected as far as the latest response proves it wrong. A batch cannot read the server's time. */
  nowMs(): number {
    return Date.now() + this.#offsetMs
  }

  /** Checks the settings once, before the first request for a document. */
  layout(): Promise<Layout> {
    this.#layout ??= this.check().catch((error: unknown) => {
      this.#layout = undefined
      throw error
    })
    return this.#layout
  }

  async check(): Promise<Layout> {
    const [layout, own] = await Promise.all([this.#readLayout(), this.#settingsOf(this.own)])
    checkOwn(this.own.id, own)
    return layout
  }

  /** Never changes the application's container: with a time to live, its documents that have a `ttl` would vanish. */
  async migrate({ dryRun = false, signal }: MigrateOptions = {}): Promise<MigrationReport> {
    await this.#readLayout()
    const isMissing = (await this.#settingsOf(this.own)) === undefined
    const settings = { id: this.own.id, ...OWN_SETTINGS }
    signal?.throwIfAborted()
    if (isMissing && !dryRun) {
      await this.call((options) => this.own.database.containers.create(settings, options)).catch((error: unknown) => {
        if (statusOf(error).code !== 409) throw errorOfCreating(this.own.id, error)
      })
    }
    if (!(isMissing && dryRun)) await this.check()
    const steps = isMissing
      ? [{ version: FORMAT, name: 'container', breaking: false, sql: JSON.stringify(settings) }]
      : []
    return { schema: this.own.id, dryRun, before: isMissing ? null : FORMAT, after: FORMAT, steps }
  }

  /** @throws The client's error, or one without a status after `REQUEST_MS_MAX`. */
  async call<Response extends object>(
    send: (options: { abortSignal: AbortSignal }) => Promise<Response>,
  ): Promise<Response> {
    const abort = new AbortController()
    const sentAtMs = Date.now()
    const answer = await bounded(send({ abortSignal: abort.signal }), REQUEST_MS_MAX)
    if (answer.kind === 'timeout') {
      abort.abort()
      throw new Overdue(`no response within ${REQUEST_MS_MAX} ms`)
    }
    const dateMs = Date.parse(String((answer.value as CosmosResponse).headers?.['date']))
    if (!Number.isNaN(dateMs)) {
      this.#offsetMs = Math.min(Math.max(this.#offsetMs, dateMs - Date.now()), dateMs + DATE_BEHIND_MS_MAX - sentAtMs)
    }
    return answer.value
  }

  /** `call` with our errors. */
  ask<Response extends object>(send: (options: { abortSignal: AbortSignal }) => Promise<Response>): Promise<Response> {
    return this.call(send).catch((error: unknown) => Promise.reject(errorOf(statusOf(error), error)))
  }

  async #readLayout(): Promise<Layout> {
    const [{ resource }, settings] = await Promise.all([
      this.ask((options) => this.container.database.client.getDatabaseAccount(options)),
      this.#settingsOf(this.container),
    ])
    if (resource === undefined) throw errorOf({ code: undefined })
    return layoutOf(resource, this.container.id, settings)
  }

  async #settingsOf(container: CosmosContainer) {
    try {
      return (await this.call((options) => container.read(options))).resource
    } catch (error) {
      if (statusOf(error).code === 404) return undefined
      throw errorOf(statusOf(error), error)
    }
  }
}
