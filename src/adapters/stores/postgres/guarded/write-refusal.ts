/**
 * Write refusal: lets a client of the plain pool read, and refuses its writes.
 *
 * The text decides if it can. A statement such as `select place_order()` runs in a transaction, and the server says whether it
 * has written. A read-only transaction would also refuse `nextval` and row locks, and a function could catch its error.
 *
 * @module
 */

import { withoutWork } from '../../../../domain/transaction/current-work.ts'
import { hasMethod } from '../../../../shared/unknown-values.ts'
import { answered, textOf } from '../connection/callback-or-promise.ts'
import { sqlState } from '../connection/classify.ts'
import type { PgClient, PgResult } from '../connection/driver-types.ts'
import { codeOf } from '../transaction/strip-literals.ts'
import { statements } from '../transaction/transaction.sql.ts'
import { transactionAct } from '../transaction/transaction-control.ts'
import { effectOf } from '../transaction/write-detection.ts'
import { inOwnContext } from './pool-proxy.ts'

/** Called in the context of each query. Returns the maker of the error, or undefined if the caller may write. */
export type Refusal = (text?: string) => ((text: string) => Error) | undefined

type Send = (...args: readonly unknown[]) => Promise<PgResult>

/** Of VACUUM, and of a procedure that commits. */
const NEEDS_NO_TRANSACTION: readonly unknown[] = ['25001', '2D000']

const ENDS_LAST = /;\s*(?:commit|end|rollback|abort)(?:\s+(?:work|transaction))?[\s;]*$/i

/** The clients of `refuseWrites` on which the application may have a transaction open. */
export const begun: WeakSet<object> = /* @__PURE__ */ new WeakSet()

/** Changes the client itself until its release, because libraries recognise it by identity. */
export function refuseWrites<C extends PgClient>(client: C, refusal: Refusal): C {
  const { query, release } = client as unknown as Record<'query' | 'release', Send>
  const hasOwnQuery = Object.hasOwn(client, 'query')
  const send: Send = (...args) => Reflect.apply(query, client, args)
  begun.delete(client)
  let isReleased = false
  /** No other statement may come between ours, so they wait for this. */
  let last: Promise<unknown> | undefined
  const inTurn = <T>(call: () => Promise<T>): Promise<T> => {
    const turn = last?.then(call, call) ?? call()
    const forget = () => void (last === turn && (last = undefined))
    last = turn
    turn.then(forget, forget)
    return turn
  }
  const judged = (...args: unknown[]): unknown => {
    if (isReleased) return send(...args)
    const text = textOf(args)
    const refused = refusal(text)
    const effect = refused === undefined ? 'read' : effectOf(text)
    // The driver returns a cursor or a stream at once, so the server cannot be asked.
    const isStream = hasMethod(args[0], 'submit')
    if (refused !== undefined && effect === 'write') {
      if (isStream) throw refused(text)
      return answered(args, () => Promise.reject(refused(text)))
    }
    const act = transactionAct(text)?.kind
    if (act === 'begin' || (act === 'mixed' && !ENDS_LAST.test(codeOf(text)))) begun.add(client)
    else if (act !== undefined) begun.delete(client)
    if (isStream || (effect === 'read' && last === undefined)) return send(...args.map(inOwnContext))
    if (refused === undefined || effect === 'read') return answered(args, (own) => inTurn(() => send(...own)))
    const begins = !begun.has(client)
    // A work that has not awaited the statement may commit meanwhile, and a refusal would then lose the write unnoticed.
    const refusedNow = () => refusal(text)?.(text)
    return answered(args, (own) => inTurn(() => unlessItWrites(send, own, begins, refusedNow)))
  }
  const released = (...args: unknown[]): void => {
    const again = () => released()
    if (last !== undefined && !args[0]) return void last.then(again, again)
    isReleased = true
    if (client.query === judged)
      void (hasOwnQuery ? Reflect.set(client, 'query', query) : Reflect.deleteProperty(client, 'query'))
    // The pool serves its next caller at once, and may open a connection for it.
    withoutWork(() => void Reflect.apply(release, client, args))
  }
  return Object.assign(client, { query: judged, release: released })
}

async function unlessItWrites(
  send: Send,
  args: readonly unknown[],
  begins: boolean,
  refused: () => Error | undefined,
): Promise<PgResult> {
  if (begins) await send({ text: 'begin' })
  let result: PgResult
  let refusal: Error | undefined
  try {
    result = await send(...args)
    if ((await send(statements('').hasWritten())).rows.length > 0) refusal = refused()
  } catch (error) {
    if (begins) await send({ text: 'rollback' }).catch(() => {})
    throw begins && NEEDS_NO_TRANSACTION.includes(sqlState(error)) ? (refused() ?? error) : error
  }
  if (begins) await send({ text: refusal === undefined ? 'commit' : 'rollback' })
  // The application may go on, and its next statement must not commit by itself.
  else if (refusal !== undefined) await send({ text: 'rollback and chain' })
  if (refusal !== undefined) throw refusal
  return result
}
