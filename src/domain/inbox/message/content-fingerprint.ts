/**
 * Content fingerprint: the part of a message that a repeated id must have too, as a fingerprint and as members.
 *
 * It is type and body. Not the topic, which dead-lettering changes, and not the compressed bytes, because gzip writes the time
 * into them. Of a message in an envelope it is type and data, because a repeat may have another envelope.
 *
 * With `encryption` it is keyed, or it would confirm a guess of the encrypted body (T4). A mark does not name its key, so a mismatch is
 * compared under each key, and without one.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import type { InboxMark } from '../../../contracts/store/inbox/inbox-store.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { Members } from '../../../fingerprint/members/compare-members.ts'
import { type Content, jsonOrOpaque, opaque } from '../../../fingerprint/members/digest-tree.ts'
import { jsonOfBytes, withoutMembers } from '../../../fingerprint/members/json.ts'
import { ignoredOf, KEYED, NOTHING_IGNORED } from '../../../fingerprint/members/path.ts'
import type { FingerprintSecrets } from '../../../fingerprint/stored.ts'
import { weightMax } from '../../../shared/body-weight.ts'
import { sameBytes } from '../../../shared/bytes-equal.ts'
import { charsetOf, inUtf8 } from '../../../shared/charset.ts'
import { hash } from '../../../shared/crypto.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { type BodySettings, inflatedBody } from './compression.ts'
import { type Framed, innerOf, isUnwrapped } from './framework-envelopes.ts'
import type { ReceivedMessage } from './message.ts'

export interface ContentSettings extends BodySettings {
  readonly contentOf: ((message: ReceivedMessage) => string | Uint8Array) | undefined
  readonly ignoreMembers?: readonly string[] | undefined
  readonly secrets?: FingerprintSecrets | undefined
  readonly ring?: KeyRing | undefined
}

export interface MessageContent extends Pick<InboxMark, 'fingerprint' | 'memberDigests'> {
  /** Other fingerprints under which it may be stored: by an earlier release, or before `ignoreMembers` was set. */
  readonly formers: readonly Uint8Array[]
  /** Set with `secrets`. */
  readonly members?: Members | undefined
}

const NONE: readonly never[] = []
const LABEL_KEYED = Buffer.from('effectively-once message fingerprint 1\n')

/** @param stored - The fingerprint of a waiting row, which stays. @throws The error of `contentOf`. */
export function messageContent(
  message: ReceivedMessage,
  delivery: Delivery,
  framed: Framed | undefined,
  settings: ContentSettings,
  stored?: Uint8Array,
): MessageContent {
  if (framed === undefined || !comparesData(framed, settings)) return contentAsSent(message, delivery, settings, stored)
  const inner = innerOf(delivery, framed)
  // Other frameworks write the JSON anew for a repeat. Our own event keeps the bytes, as its plain form does.
  const json = framed.isOwn === true ? undefined : jsonIfFits(plainBody(inner, settings))
  const compared = json === undefined ? inner : { ...inner, body: Buffer.from(json) }
  const content = contentAsSent(message, compared, settings, stored)
  const former = contentAsSent(message, delivery, { ...settings, secrets: undefined })
  const all = [content.fingerprint, ...content.formers, former.fingerprint, ...former.formers]
  return { ...content, formers: all.filter((other) => !sameBytes(other, stored ?? content.fingerprint)) }
}

/** Without `unwrap`, the paths of `ignoreMembers` start at the envelope. */
function comparesData(framed: Framed, settings: ContentSettings): boolean {
  if (framed.content === undefined || settings.contentOf !== undefined) return false
  return settings.ignoreMembers === undefined || framed.content.data === undefined || isUnwrapped(framed, settings)
}

function contentAsSent(
  message: ReceivedMessage,
  delivery: Delivery,
  settings: ContentSettings,
  stored?: Uint8Array,
): MessageContent {
  const { contentOf, ignoreMembers, secrets, ring } = settings
  const chosen = contentOf === undefined ? undefined : checkedContent(contentOf(message))
  const body = chosen ?? plainBody(delivery, settings)
  const whole = fingerprintOf(delivery, body, settings)
  const formers = chosen !== undefined || body === delivery.body ? NONE : [contentFingerprint(delivery)]
  if ((ignoreMembers ?? secrets ?? ring) === undefined) return { fingerprint: whole, formers }

  const ignored = ignoredOf(ignoreMembers)
  const text = ignoreMembers && fitsAsMembers(body) && (chosen ?? inUtf8(body, charsetOf(delivery.contentType)))
  const json = text ? jsonOfBytes(text) : undefined
  const kept =
    json === undefined ? whole : fingerprintOf(delivery, Buffer.from(withoutMembers(json, ignored.patterns)), settings)
  const fingerprint = stored ?? keyedContent(kept, ring)
  const others = [...new Set([kept, whole, ...formers])]
    .flatMap((plain) => storedForms(plain, ring))
    .filter((other) => !sameBytes(other, fingerprint))
  if (secrets === undefined) return { fingerprint, formers: others }

  const parts = chosen === undefined ? { '(type)': delivery.type ?? '' } : {}
  const content = lazyContent(parts, chosen, delivery, settings)
  const ofFingerprint = new Members(
    () => ({ parts, json: membersOf(body) }),
    ring !== undefined ? KEYED : sameBytes(fingerprint, kept) ? ignored : NOTHING_IGNORED,
  )
  const memberDigests = ofFingerprint.digests(fingerprint, secrets)
  return { fingerprint, formers: others, memberDigests, members: new Members(content, ignored) }
}

/** A function of its own, so that its closure does not keep the inflated body: a prefetch of small messages could fill the memory. */
function lazyContent(
  parts: Content['parts'],
  chosen: Uint8Array | undefined,
  delivery: Delivery,
  settings: BodySettings,
): () => Content {
  return () => ({ parts, json: membersOf(chosen ?? plainBody(delivery, settings)) })
}

/** Canonical text takes up to 32 times the bytes of its JSON while it is built. A larger body is compared as a whole. */
const fitsAsMembers = (bytes: Uint8Array) => bytes.length * 32 <= weightMax()
const jsonIfFits = (bytes: Uint8Array) => (fitsAsMembers(bytes) ? jsonOfBytes(bytes) : undefined)
const membersOf = (bytes: Uint8Array) => (fitsAsMembers(bytes) ? jsonOrOpaque(bytes) : opaque(bytes))

function fingerprintOf(delivery: Delivery, body: Uint8Array, { contentOf }: ContentSettings): Uint8Array {
  if (contentOf !== undefined) return hash('sha256', body, 'buffer')
  return contentFingerprint(body === delivery.body ? delivery : { ...delivery, body })
}

function checkedContent(content: unknown): Uint8Array {
  if (typeof content === 'string') return Buffer.from(content)
  if (ArrayBuffer.isView(content)) return new Uint8Array(content.buffer, content.byteOffset, content.byteLength)
  throw inOwnWords(new TypeError(`contentOf must return text or bytes, but returned ${typeof content}`))
}

/** A body that cannot be inflated fails when it is read. A handler may only use `bytes`. */
function plainBody(delivery: Delivery, settings: BodySettings): Uint8Array {
  try {
    return settings.decode === 'bytes' ? delivery.body : inflatedBody(delivery, settings)
  } catch {
    return delivery.body
  }
}

/** The form in which a new row stores a hash of its content. All parts have fixed lengths. */
export function keyedContent(
  plain: Uint8Array,
  ring: KeyRing | undefined,
  id: string | undefined = ring?.current,
): Uint8Array {
  const key = ring?.keys.get(id ?? '')
  return key === undefined ? plain : hash('sha256', Buffer.concat([LABEL_KEYED, key, plain]), 'buffer')
}

export function storedForms(plain: Uint8Array, ring: KeyRing | undefined): Uint8Array[] {
  return [plain, ...Array.from(ring?.keys.keys() ?? NONE, (id) => keyedContent(plain, ring, id))]
}

export function contentFingerprint(delivery: Pick<Delivery, 'type' | 'body'>): Uint8Array {
  const type = delivery.type ?? ''
  const head = `${Buffer.byteLength(type)}:${type}:`
  const bytes = Buffer.allocUnsafe(Buffer.byteLength(head) + delivery.body.byteLength)
  bytes.set(delivery.body, bytes.write(head))
  return hash('sha256', bytes, 'buffer')
}
