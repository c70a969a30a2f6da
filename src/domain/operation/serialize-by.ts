/**
 * The option `serializeBy`: checks its names. ../transaction/turn.ts waits for them.
 *
 * @module
 */

import { hash } from '../../shared/crypto.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { Lazy } from '../../shared/lazy.ts'
import type { ObjectIdLike } from '../../shared/object-id.ts'
import { describe } from '../../shared/options.ts'
import type { FlowHost } from '../transaction/run-transaction.ts'
import type { Turn, TurnLimits } from '../transaction/turn.ts'
import { scopePart } from './identity.ts'

type LockName = string | number | bigint | ObjectIdLike | null | undefined

/**
 * One name, such as `cart:7`, or a list of up to 100. An integer is the same as its decimal digits, and an ObjectId as its hex
 * digits. `null` and `undefined` name nothing.
 */
export type SerializeBy = LockName | readonly LockName[]

/** Returns the result of `digestsOf`. It is a function, so that the replay of a finished key calls no code of the application. */
export type NameSource = () => readonly string[] | Promise<readonly string[]>

/** Each name takes an entry of PostgreSQL's lock table, which all sessions share. */
const NAMES_MAX = 100

const turns = /* @__PURE__ */ new Lazy(() => import('../transaction/turn.ts'))

/** @throws {TypeError} A wrong name is not skipped, because the work would then run beside the others. */
export function digestsOf(given: unknown): readonly string[] {
  const names = new Set([given].flat().map(scopePart))
  const digests = [...names]
    .filter((name) => name !== undefined && name !== null)
    .map((name) => {
      if (typeof name === 'string') return hash('sha256', `serializeBy:${name}`, 'hex')
      throw inOwnWords(new TypeError(`serializeBy takes strings and safe integers as names, got ${describe(name)}`))
    })
  if (digests.length > NAMES_MAX) throw inOwnWords(new TypeError(`serializeBy takes at most ${NAMES_MAX} names`))
  return digests.sort()
}

/** Undefined if the work has no name. */
export async function turnOf(host: FlowHost, names: NameSource, limits: TurnLimits): Promise<Turn | undefined> {
  const digests = await names()
  return digests.length === 0 ? undefined : new (await turns.get()).Turn(host, digests, limits)
}
