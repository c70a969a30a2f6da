/**
 * The documents of the outbox. A message stays in one collection and changes its `state`, so no move copies a payload.
 *
 * @module
 */

import type { ParkReason, QuarantineReason } from '../../../../contracts/store/outbox/outbox-store.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'
import { SEQ_FITS, type Stamp } from './seq.ts'

export const MESSAGE_FORMAT = 1
export const LANE_FORMAT = 1

/** A message in the collection `outbox`. `lane` and `seq` identify it; applications may use one `id` twice. */
export interface MessageDocument {
  readonly _id?: unknown
  readonly format: number
  readonly lane: number
  /** `published` is the history. */
  readonly state: 'pending' | 'parked' | 'quarantined' | 'published'
  /** See ./seq.ts. */
  readonly seq: Stamp
  /** Size of `payload`, so that a read finds its limit in the index. */
  readonly bytes: number
  readonly id: string
  readonly topic: string
  readonly orderingKey: string | null
  readonly payload: string
  readonly encoding: string
  readonly contentType: string
  readonly headers: string
  readonly createdAt: Date

  /** Exactly the parked and the quarantined messages have `reason`, `attempts`, `lastError` and `stopsKey`. */
  readonly reason?: ParkReason | 'behind' | 'redriven' | QuarantineReason
  readonly attempts?: number
  readonly lastError?: string | null
  /** Later messages of its key wait for it. True for every parked message that has a key. */
  readonly stopsKey?: boolean

  readonly parkedAt?: Date
  /** Parked: the next attempt; null while it waits for an earlier message of its key. */
  readonly nextAt?: Date | null
  readonly quarantinedAt?: Date
  /** Quarantined: earlier attempts and errors, as JSON. */
  readonly history?: string
  readonly publishedAt?: Date
}

/** A lane in the collection `outbox_lane`. */
export interface LaneDocument {
  /** The lane's number. */
  readonly _id: number
  readonly format: number
  readonly owner: string | null
  readonly fence: number
  readonly leaseUntil: Date | null
  readonly deaths: number
  /** The relay that asks for this lane. */
  readonly wantedBy: string | null
  readonly wantedUntil: Date | null
  /** The message that is sent alone, the fence that claimed it last, and the instant of each claim. */
  readonly aloneSeq: number | null
  readonly aloneFence: number | null
  readonly aloneClaims: readonly Date[]
  /** The deployment in which the lane was made or adopted. */
  readonly cluster: string
}

/** `former` of the acts `outbox.redrive` and `outbox.discard`. */
export interface FormerMessage {
  /** As it was in quarantine. A redrive keeps the message, so this copy then has an empty `payload` and `headers`. */
  readonly message: MessageDocument
  /** The fence of its lane, if no relay owned the lane. A relay has had the lane since if the fence differs. */
  readonly idleFence: number | null
  /** After a discard: `seq` of the first parked message that waited for it. */
  readonly follower: Stamp | null
}

/** The indexes of `MESSAGES`, for `hint`. A query of a partial index repeats its filter. */
export const BY = {
  place: 'place',
  key: 'key',
  due: 'due',
  id: 'id',
  quarantined: 'quarantined',
  published: 'published',
  publishedId: 'published_id',
} as const
/** The filter of the index `id`. */
export const IS_PARKED_OR_QUARANTINED = { reason: { $exists: true } } as const

/** A pending message is only in the indexes `_id` and `place`. All messages of a lane are on one shard, whose clock orders them. */
export const MESSAGES: CollectionDeclaration<MessageDocument> = {
  name: `${PREFIX}outbox`,
  indexes: [
    { name: BY.place, key: { lane: 1, state: 1, seq: 1, bytes: 1 } },
    { name: BY.key, key: { lane: 1, orderingKey: 1, seq: 1 }, partialFilterExpression: { stopsKey: true } },
    { name: BY.due, key: { lane: 1, nextAt: 1, seq: 1 }, partialFilterExpression: { state: 'parked' } },
    { name: BY.id, key: { id: 1 }, partialFilterExpression: IS_PARKED_OR_QUARANTINED },
    {
      name: BY.quarantined,
      key: { quarantinedAt: 1, lane: 1, seq: 1 },
      partialFilterExpression: { state: 'quarantined' },
    },
    { name: BY.published, key: { publishedAt: 1 }, partialFilterExpression: { state: 'published' } },
    { name: BY.publishedId, key: { id: 1, publishedAt: 1 }, partialFilterExpression: { state: 'published' } },
  ],
  shardKey: { lane: 'hashed' },
  validator: SEQ_FITS,
}

export const LANES: CollectionDeclaration<LaneDocument> = { name: `${PREFIX}outbox_lane`, indexes: [] }
