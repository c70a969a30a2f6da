/**
 * Finish by job: the data that a route with `mode: 'run'` stores with its claim, so that a job can finish the request.
 * ../../domain/job/finish has the worker's side.
 *
 * @module
 */

import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import { isSameKeyRing } from '../../domain/job/encryption/known-key-rings.ts'
import { definedKind } from '../../domain/job/kind.ts'
import type { RunSettings } from '../../domain/job/options.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import type { RequestedJob } from '../../domain/operation/new-job-record.ts'
import { encodeOutcome, JOB_PAYLOAD } from '../../domain/operation/outcome.ts'
import { type CallerRules, encodeCaller, finishingKind } from '../../domain/operation/unfinished-request-data.ts'
import { lackingWorker } from '../../domain/standstill/why-waiting.ts'
import { detached } from '../../shared/detach-async-context.ts'
import { describeError, inOwnWords } from '../../shared/error-name.ts'
import { parseExactly } from '../../shared/exact-json.ts'
import { describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import { awaitHook } from '../hooks.ts'
import type { FinishOptions } from '../options.ts'
import type { Policy } from '../policy.ts'
import { routeOf } from '../reports/route-name.ts'
import { comparedForm } from '../request/compared-form.ts'
import { hookBody } from '../request/hook-body.ts'

/** The first backoff takes up to two seconds, and an idle worker polls every second. */
const LOOK_AFTER_MS = 4_500
const UNTAKEN_MS = 2_000

export class RouteFinish<Tx, Req> {
  readonly #engine: Engine<Tx>
  readonly #policy: Policy<Req>
  readonly #rules: CallerRules
  #isLooking = false

  /** @throws {TypeError} The option `finish` is wrong, or its job does not fit the route. */
  constructor(engine: Engine<Tx>, policy: Policy<Req>, { retentionMs, version }: RunSettings) {
    this.#engine = engine
    this.#policy = policy
    if (policy.finish !== undefined) checkFinish(policy, policy.finish, version)
    const status = integerOption('finish.status', policy.finish?.status, { min: 200, max: 299, default: 200 })
    const keepMs = policy.keepResponse ? policy.responseRetentionMs : 0
    this.#rules = { retentionMs, response: { status, keepMs, restricted: policy.authorizeReplay && true } }
  }

  async wanted(exchange: Exchange<Tx, Req>, attempt: Attempt, key: string, body: RequestBody): Promise<RequestedJob> {
    const { finish, ring } = this.#policy
    const wanted = (kind: string | null, payload?: unknown): RequestedJob => ({
      attempt,
      key,
      kind,
      payload: encodeCaller(attempt.id, { key, payload }, this.#rules, ring),
    })
    if (finish === undefined) return wanted(null)
    const form = this.#policy.form && comparedForm(exchange, body, this.#policy.keyField)
    let payload: unknown
    try {
      payload = await this.#payload(finish, exchange, form?.body ?? body)
    } catch (error) {
      // The body may simply be invalid, and then the handler's 400 is the right response.
      this.#report(routeOf(this.#policy, exchange), error)
      return wanted(null)
    }
    return wanted(finishingKind(finish.job.name), payload)
  }

  /** Called after a failed request. If the application runs no worker at all, only the route can notice. */
  expectWorker(): void {
    const name = this.#policy.finish?.job.name
    if (name === undefined || this.#isLooking) return
    this.#isLooking = true
    detached(() => setTimeout(() => void this.#reportUntaken(name), LOOK_AFTER_MS).unref())
  }

  async #reportUntaken(name: string): Promise<void> {
    const { store, reporter, runs } = this.#engine
    // Requests report a store that is unavailable.
    const due = runs.isStopping ? [] : await store.jobs.overdue().catch(() => [])
    this.#isLooking = false
    const job = due.find(({ kind, overdueMs }) => kind === finishingKind(name) && overdueMs >= UNTAKEN_MS)
    if (job === undefined || (await lackingWorker(store, [job]).catch(() => [])).length === 0) return
    reporter.failed(
      'job-unclaimed',
      `Failed requests wait for job "${name}" of version ${Math.abs(job.version)}, and no worker has taken them. ` +
        'Call once.work() in a process that defines this kind, or raise its concurrency; `npx --no effectively-once list` shows them',
      `${job.kind} ${job.version}`,
    )
  }

  async #payload(finish: FinishOptions<Req>, exchange: Exchange<Tx, Req>, body: RequestBody): Promise<unknown> {
    const shown = hookBody(this.#policy, exchange, body, parseExactly)
    const payload = await awaitHook(this.#policy, finish.payload(exchange.request, shown))
    if (payload === undefined) throw inOwnWords(new TypeError('it returned undefined'))
    encodeOutcome(payload, this.#engine.jobPayloadBytesMax, JOB_PAYLOAD)
    return payload
  }

  #report(route: string, error: unknown): void {
    this.#engine.reporter.failed(
      'finish-payload-failed',
      `finish.payload of ${route} failed (${describeError(error)}). The request runs, but no job will finish it. ` +
        'Return plain JSON data within jobPayloadBytesMax, for example (request, body) => body.json()',
      route,
      { route, error },
    )
  }
}

function checkFinish<Req>({ where, ring }: Policy<Req>, finish: FinishOptions<Req>, version: number): void {
  refuseUnknownOptions('finish', finish, ['job', 'payload', 'status'])
  const { name, settings } = definedKind(finish.job, `${where}: finish.job takes a kind`)
  if (typeof finish.payload !== 'function') {
    throw new TypeError(`${where}: finish.payload takes a function of the request, got ${describe(finish.payload)}`)
  }
  if (settings.version !== version) {
    throw new TypeError(
      `${where}: run.version is ${version}, and job ${name} has version ${settings.version}. They take the same steps, so give them the same version`,
    )
  }
  const ofJob = settings.encryption?.ring
  if (ring === undefined || ofJob === undefined ? ring !== ofJob : !isSameKeyRing(ring, ofJob)) {
    throw new TypeError(`${where}: the route and job ${name} read each other's steps, so give them the same encryption`)
  }
}
