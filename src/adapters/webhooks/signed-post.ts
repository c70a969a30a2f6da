/**
 * Signed post: sends a webhook as an effect.
 *
 * @module
 */

import type { EffectOptions } from '../../domain/effect/options.ts'
import { RECEIVER, type Receiver } from '../../domain/effect/receivers.ts'
import { retryAfterOf } from '../../domain/provider/classify-answer.ts'
import type { SignOptions, WebhookProvider } from '../../http/webhook/provider.ts'
import { isUnderTest } from '../../shared/background-checks-allowed.ts'
import { isOnceError } from '../../shared/errors.ts'
import { Lazy } from '../../shared/lazy.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import type { Head, Post } from './public-post.ts'

export interface SignedPostOptions extends Pick<SignOptions, 'type' | 'headers'> {
  /** The id by which the receiver drops duplicates. Default: an id derived from the job and the name of the step. */
  readonly id?: string | undefined
  /**
   * The post fails instead of connecting to a private, loopback, link-local or reserved address. Default true. False allows a receiver
   * in your own network. Nothing is checked in tests, or if NODE_ENV is `development`.
   *
   * @remarks
   * A checked post uses `node:https`, with a connection of its own and no proxy. An internal service with a public address still needs
   * a firewall. A process counts as a test if NODE_ENV is `test`, or if it has none and runs under `node --test`, a drill or
   * `explore`.
   */
  readonly publicOnly?: boolean | undefined
  /** Sends the request, for example through a proxy. No address is checked then. */
  readonly fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined
}

/** A receiver must not keep its events waiting for days. */
const RETRY_AFTER_MAX_MS = 300_000

/** Receivers of webhooks import this entry point too, also on hosts without sockets. */
const sockets = /* @__PURE__ */ new Lazy(() => import('./public-post.ts'))

class NotAcknowledged extends Error {
  readonly status: number
  readonly headers: Readonly<Record<string, number>>

  constructor({ status, headers }: Head) {
    super(`the receiver answered ${status}`)
    this.status = status
    const waitMs = retryAfterOf((name) => headers.get(name) ?? undefined) ?? 0
    this.headers = { 'retry-after': Math.ceil(Math.min(waitMs, RETRY_AFTER_MAX_MS) / 1_000) }
  }
}

/**
 * The options of an `op.effect` that posts `event` until the receiver answers with a 2xx. Every attempt has the same `webhook-id`
 * and a new signature. It follows no redirect. A `Retry-After` holds back other jobs only in its scope, with `limit.perScope`.
 *
 * @remarks
 * Every status but 2xx counts as an outage, even 401 and 410. So does a time-out, or a failure of DNS, TLS or the connection. The job
 * is retried for at least 12 hours, or up to a `failuresMax` that you set, and is then parked. A `Retry-After` is obeyed for up to
 * five minutes.
 *
 * Such a failure is logged and listed, but reaches neither `onError` nor a critical alert. It counts as your own failure if five
 * origins fail in one process without a successful post between them.
 *
 * The step stores the event, but not the URL, the secret or the headers, so you can correct these while the job is unfinished. With
 * `secrets: [current, former]`, `standardWebhooks` and `svix` send one signature for each secret, and other signers use only the
 * first. Of named secrets, only those of the first name sign.
 *
 * A receiver that hangs occupies a worker's slot for 30 seconds in each attempt. To shorten that, write `{ ...signedPost(signer, url,
 * event), timeoutMs: 5_000 }`.
 *
 * @param signer - For example `standardWebhooks({ secrets })`.
 * @throws {TypeError} An argument is wrong.
 */
export function signedPost<Event>(
  signer: WebhookProvider,
  url: string | URL,
  event: Event,
  options: SignedPostOptions = {},
): EffectOptions<Event, null> {
  if (typeof signer?.sign !== 'function') {
    throw new TypeError('signedPost needs a signer, such as standardWebhooks({ secrets })')
  }
  checkUrl(String(url))
  refuseUnknownOptions('signedPost', options, ['id', 'type', 'headers', 'publicOnly', 'fetch'])
  // A `null`, as from a configuration, must not switch the check off.
  const [publicOnly, ownFetch] = [options.publicOnly ?? true, options.fetch ?? undefined]
  if (typeof publicOnly !== 'boolean') throw new TypeError('signedPost: publicOnly takes true or false')
  if (typeof (ownFetch ?? fetch) !== 'function') throw new TypeError('signedPost: fetch takes a function')
  const target = new URL(url)
  const isChecked = publicOnly && ownFetch === undefined && !isLocalRun()
  const marked = { [RECEIVER]: { origin: target.origin, hasCaused } satisfies Receiver }
  return {
    ...marked,
    request: event,
    delivery: 'at-least-once',
    classify: (error) => (error instanceof NotAcknowledged ? 'transient' : undefined),
    async call(payload, { idempotencyKey, signal }) {
      const { id = idempotencyKey, type, headers } = options
      const named = { type, headers: { 'webhook-id': id, ...headers }, ...(signer.hasIdHeader !== false && { id }) }
      const post = { ...signer.sign(payload, named), signal }
      const head = await (isChecked
        ? (await sockets.get()).publicPost(target, post)
        : fetchHead(ownFetch ?? fetch, target, post))
      if (head.status < 200 || head.status > 299) throw new NotAcknowledged(head)
      return null
    },
  }
}

async function fetchHead(send: NonNullable<SignedPostOptions['fetch']>, url: URL, post: Post): Promise<Head> {
  // After a 301 or 302, `fetch` would send a GET without the event, and return its 200.
  const response = await send(url.href, { ...post, redirect: 'manual' })
  // The body of node-fetch has no `cancel`.
  await response.body?.cancel?.().catch(() => {})
  return response
}

/** Node.js does not set NODE_ENV, so a server without it is checked too. */
function isLocalRun(): boolean {
  const environment = process.env['NODE_ENV']
  return environment ? environment === 'test' || environment === 'development' : isUnderTest()
}

/** TOO_BUSY is `timeoutMs`. `fetch` has one message for each failure of the name, the connection, TLS or HTTP, and for a 407. */
function hasCaused(error: unknown): boolean {
  const isOfNetwork = (error as Partial<Error> | null | undefined)?.message === 'fetch failed'
  return isOfNetwork || error instanceof NotAcknowledged || isOnceError(error, 'TOO_BUSY')
}

/** `fetch` answers a `data:` URL with 200 itself, and its error for a URL with a password quotes the password. */
function checkUrl(text: string): void {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.username + url.password !== '') {
    throw new TypeError('signedPost: url must be an http or https URL; pass credentials in the option headers')
  }
}
