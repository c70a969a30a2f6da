/**
 * Message id: the option `id` of `kind.send`, by which a job recognises a repeat.
 *
 * @module
 */

import { randomUUID } from '../../../shared/crypto.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import { scopePart } from '../../operation/identity.ts'
import { isInHandler } from '../../transaction/handler-context.ts'
import type { JobKey } from '../naming/naming.ts'

export interface SendOptions {
  /**
   * Identifies the message among those with its name and job, as the id of a request or of a provider's event does. A repeat changes
   * nothing. Default: each call is a new message.
   */
  readonly id?: JobKey | undefined
}

const ID_LENGTH_MAX = 255

/**
 * @param isGuarded - A guarded transaction takes the message, so it commits only once.
 * @throws {TypeError}
 */
export function messageIdOf(where: string, options: SendOptions, isGuarded: boolean): string {
  refuseUnknownOptions(where, options, ['id'])
  if (options.id === undefined) {
    if (isGuarded || !isInHandler()) return randomUUID()
    const cure = 'Call it inside op.transaction, or give it an id'
    throw inOwnWords(
      new TypeError(`${where} has no id, so each attempt of this handler would send another message. ${cure}`),
    )
  }
  const id = scopePart(options.id)
  if (typeof id === 'string' && id !== '' && id.length <= ID_LENGTH_MAX) return id
  throw inOwnWords(new TypeError(`${where} id takes 1 to ${ID_LENGTH_MAX} characters, or a safe integer`))
}
