/**
 * Provider: the interface between a webhook route and the sender of its events. `effectively-once/webhooks` implements it.
 *
 * @module
 */

import type { DateLike } from '../../shared/time-values.ts'
import type { WholeResponse } from '../response/response.ts'

/** A request to a webhook route, without its body. */
export interface WebhookRequest {
  /** Path and query as received. */
  readonly url: string
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>
}

/** A request with its body. */
export interface WebhookPost extends WebhookRequest {
  /** The bytes that the provider sent, decompressed. */
  readonly body: Uint8Array
}

/** One event, as its handler gets it. */
export interface WebhookEvent<Payload = unknown> extends WebhookPost {
  /** The same in every delivery of this event. */
  readonly id: string
  /** For example `payment_intent.succeeded`. undefined if the provider names none. */
  readonly type: string | undefined
  /**
   * The parsed JSON or form, otherwise the text. An integer that a number would round is a `bigint`.
   *
   * @remarks
   * A `bigint` stays one in jobs and messages. Convert it with `String` for a result or an effect's `request`. A form that is not
   * UTF-8 may name its charset in a field `charset` or `_charset_`. Invalid bytes get 400. Read a binary post from `body`.
   */
  readonly payload: Payload
  /** The account at the provider that the event belongs to, if the event names one. */
  readonly account: string | undefined
  /** The name of the secret that signed it, if `secrets` have names. */
  readonly endpoint: string | undefined
}

/** An event of a verified post. */
export interface ReadEvent<Payload> extends Pick<WebhookEvent<Payload>, 'type' | 'payload' | 'account'> {
  /** undefined: the event has none. */
  readonly id: string | undefined
  /** A more exact type, whose handler takes precedence, such as `issues.opened`. */
  readonly subtype: string | undefined
  /** When the event happened, if it says so. */
  readonly madeAt: Date | undefined
  /** Set if release 0.2.0 gave the event another id, account or payload. */
  readonly former?: (Pick<WebhookEvent, 'id' | 'account'> & { readonly payload?: unknown }) | undefined
  /** The option `live` excludes the event, so it is acknowledged without running. */
  readonly isOtherMode: boolean
  /** Set if a function of the provider's options threw for this event. */
  readonly failure?: { readonly error: unknown } | undefined
}

/** Why a post does not count as the provider's. */
export interface SignatureRefusal {
  readonly kind: 'refused'
  readonly reason: 'missing-header' | 'bad-timestamp' | 'no-match' | 'too-old' | 'too-new'
  /** The cause and the next step, for the log. It quotes nothing of the post. */
  readonly cause: string
  /** The things that were checked, for the log, such as `2 secrets`. */
  readonly checked?: readonly string[] | undefined
}

/** `handshake`: the provider tests the address, and no handler runs. `unreadable`: the post is signed, but damaged. */
export type Reading<Payload> =
  | SignatureRefusal
  | { readonly kind: 'unreadable'; readonly cause: string }
  | { readonly kind: 'handshake'; readonly response: WholeResponse }
  | {
      readonly kind: 'events'
      readonly endpoint: string | undefined
      readonly events: readonly ReadEvent<Payload>[]
      /** Of the endpoint's secrets, if they have names. */
      readonly secretHashes?: readonly string[] | undefined
    }

/** The parts of a test event that are not in its payload. */
export interface SignOptions {
  /** The event's id, for providers that send it in a header. Default: a new one. */
  readonly id?: string | undefined
  /** The event's type, for providers that send it in a header. */
  readonly type?: string | undefined
  /** Time of the signature. Default: now. */
  readonly at?: DateLike | undefined
  /** Further headers. */
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/** A signed request, as `fetch` takes it. */
export interface SignedPost {
  readonly method: 'POST'
  readonly headers: Record<string, string>
  readonly body: string
}

/** A sender of webhooks, for example `stripe({ secrets })`. */
export interface WebhookProvider<Payload = unknown> {
  /** Part of the scope of its records. */
  readonly name: string
  /** How long after its first delivery an event can come again, milliseconds. */
  readonly repeatsForMs: number
  /** Signs a test event: `fetch(url, provider.sign(payload))`. A string is sent as it is. */
  sign(payload: unknown, options?: SignOptions): SignedPost
  /**
   * Verifies a post and returns its events. The route calls it.
   *
   * @param compressed - The body as received, if it was compressed. Some providers sign these bytes.
   */
  read(post: WebhookPost, compressed?: Uint8Array): Promise<Reading<Payload>>
  /** The response that the provider expects for an event that was handled (200) or stored as a job (202). */
  acknowledge(status: number, post: WebhookPost): WholeResponse
  /** Where ids are looked for, for messages. */
  readonly idSource: string
  readonly hasTypes: boolean
  /**
   * Whether `sign` takes the option `id`.
   *
   * @internal
   */
  readonly hasIdHeader?: boolean
  /**
   * Set if the provider has thin events and snapshots (./event-styles.ts).
   *
   * @internal
   */
  readonly styles?: { readonly refusesOther: boolean; readonly shareIds: boolean }
  /**
   * The provider may have given up an event after so many failed deliveries, or so long after the first. Absent: after the first.
   *
   * @internal
   */
  retriesOf?(post: WebhookPost): { readonly deliveries: number; readonly forMs: number } | undefined
  /**
   * Whether a person has sent the post and sees its failure. That person sends it again under another id.
   *
   * @internal
   */
  isFromPerson?(post: WebhookPost): boolean
  /**
   * Whether the handler of `issues` also gets `issues.opened`.
   *
   * @internal
   */
  readonly hasSubtypes?: boolean
  /** Whether a post may hold several events. */
  readonly hasBatches: boolean
  /** Whether the signature fails if a byte of the body has changed. */
  readonly signsBytes?: boolean
  /** Hashes of the secrets, which show whether two routes serve the same endpoint. */
  readonly secretHashes: readonly string[]
  /**
   * The hashes of an endpoint's secrets, as far as they are known without a post.
   *
   * @internal
   */
  lookUpHashes?(endpoint: string | undefined, path: string): Promise<readonly string[]>
}
