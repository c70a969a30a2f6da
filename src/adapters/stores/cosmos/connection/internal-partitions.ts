/**
 * The partitions of the second container. Their names begin with that of the application's container, so several stores
 * can share it.
 *
 * @module
 */

import type { Act } from '../../../../contracts/store/admin-act.ts'
import { hash } from '../../../../shared/crypto.ts'
import { FORMAT, NEVER } from '../documents.ts'
import type { Account } from './call-runner.ts'
import { Partition, put, type Write } from './partition.ts'

/** Keeps the name of a partition below the 101 bytes of a small key. */
const NAME_CHARS_MAX = 20

export class InternalPartition extends Partition {
  constructor(account: Account, name: 'inbox' | 'outbox') {
    const { id, database } = account.container
    const digest = hash('sha256', `${database.id}/${id}`, 'hex').slice(0, 16)
    super(account, account.own, `${id.slice(0, NAME_CHARS_MAX).toWellFormed()}.${digest}.${name}`)
  }

  /** Creates a document, or replaces the version `etag` of it. */
  put(id: string, kind: string, members: object, etag?: string): Write {
    return put({ ...members, id, part: this.key, kind, format: FORMAT, ttl: NEVER }, etag)
  }

  audit(id: string, act: string, subject: string, { actor, reason }: Act, atMs: number): Write {
    return this.put(`audit.${id}`, 'audit', { act, subject, actor, reason, atMs })
  }
}
