/**
 * Cause marks: how a job names the messages whose handler has started it, so that `erase` finds it by the same matches as those.
 *
 * @module
 */

import type { FingerprintSecrets } from '../../../fingerprint/stored.ts'
import { messageMark, nameMark } from '../../stored/causes.ts'
import type { Envelope } from './envelope.ts'
import { digestsOfName, hasFields, type Name, namesOf } from './erasure-digests.ts'

/** The same for all jobs, because the store searches for marks. */
const SALT = 'cause'
/** It bounds the row of each job that a batch or a large message starts. */
const WITH_FIELDS_MAX = 500

/** Of a job whose messages cannot be compared with a field. */
export const noFieldsMark = (): string => nameMark('no fields')

export function causesOfMessages(envelopes: readonly Envelope[], secrets: FingerprintSecrets | undefined): string {
  const marksWith = (used: FingerprintSecrets | undefined) => {
    const lists = envelopes.map(({ message, key }) => namesOf(SALT, message, used, key))
    const digests = new Set(lists.flatMap((list) => (list === '' ? [] : list.split(' '))))
    return [...Array.from(digests, nameMark), ...(lists.every(hasFields) ? [] : [noFieldsMark()])]
  }
  const all = marksWith(secrets)
  const names = all.length > WITH_FIELDS_MAX ? marksWith(undefined) : all
  return [...envelopes.map(({ mark }) => messageMark(mark.messageId)), ...names].join(' ')
}

export function marksOfNames(names: readonly Name[], secrets: FingerprintSecrets | undefined): string[] {
  return names.flatMap((name) => digestsOfName(SALT, name, secrets)).map(nameMark)
}
