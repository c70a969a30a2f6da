/**
 * Reference: how a caller of `once.admin` names an operation or one of its effects.
 *
 * @module
 */
import type { EffectReference } from '../contracts/store/job/job-store.ts'
import type { Store } from '../contracts/store/store.ts'
import { identify, type ScopeInput } from '../domain/operation/identity.ts'
import { idOfReference, REFERENCE } from '../domain/operation/opaque-url-reference.ts'
import { describe } from '../shared/options.ts'

/** Names an effect by its operation and name or by the key that the provider got; or names an operation. */
export type ResolveReference =
  | { readonly scope: ScopeInput; readonly key: string; readonly effect: string }
  | { readonly providerKey: string }
  | ({ readonly scope: ScopeInput; readonly key: string; readonly effect?: undefined } & WholeOperation)
  /** As `once.admin.unfinished` lists it. */
  | ({ readonly id: string; readonly effect?: string | undefined } & WholeOperation)

/** Options for resolving an operation instead of one of its calls. */
export interface WholeOperation {
  /** Ends the operation although a call has no known result. Its remaining steps never run. Default false. */
  readonly wholeOperation?: boolean | undefined
  /** The outcome cannot be undone. Default false. */
  readonly final?: boolean | undefined
}

/** Names an operation. */
export type OperationReference = { readonly scope: ScopeInput; readonly key: string } | { readonly id: string }

/** undefined if no effect can have this name or key. */
export function effectOf(who: string, reference: ResolveReference): EffectReference | undefined {
  if ('providerKey' in reference) return isName(`${who} providerKey`, reference.providerKey) ? reference : undefined
  const id = idOf(reference)
  return isName(`${who} effect`, reference.effect) ? { id, name: reference.effect } : undefined
}

/** False if no effect can have this name. Webhooks carry untrusted text, some of which stores refuse. */
export function isName(option: string, name: unknown): name is string {
  if (typeof name !== 'string') throw new TypeError(`${option} takes text, got ${describe(name)}`)
  return name !== '' && !name.includes('\0') && name.isWellFormed()
}

export function idOf(reference: OperationReference): string {
  checkReference(reference)
  return 'id' in reference ? checkId(reference.id) : identify(reference.scope, reference.key).id
}

/** Also takes an `operation_ref` as the id, which is the only name that a route has for an accepted job. */
export async function findId(
  { references }: Pick<Store<unknown>, 'references'>,
  reference: OperationReference,
): Promise<string | undefined> {
  checkReference(reference)
  if (!('id' in reference && typeof reference.id === 'string' && REFERENCE.test(reference.id))) return idOf(reference)
  return await idOfReference(reference.id, await references?.secret(), references)
}

export function checkReference(reference: unknown): void {
  if (typeof reference === 'object' && reference !== null) return
  throw new TypeError(`an operation is named by { scope, key } or { id }, got ${describe(reference)}`)
}

export const UUID: RegExp = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

export function checkId(id: string): string {
  if (typeof id !== 'string' || !UUID.test(id)) {
    throw new TypeError(
      `an operation's id is a UUID in lower case, got ${describe(id)}. Take the column ID of \`list\`, not its key`,
    )
  }
  return id
}
