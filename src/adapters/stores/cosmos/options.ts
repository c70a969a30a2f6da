/**
 * Options of `cosmos`.
 *
 * @module
 */

import { AS_GIVEN, OptionTable } from '../../../shared/option-table.ts'
import type { CosmosContainer, CosmosFeedStart } from './driver-types.ts'

export interface CosmosOptions {
  /** A second container of the same account, for waiting and quarantined messages and for the relay. `migrate` creates it. */
  readonly own: CosmosContainer
  /** The export of that name from `@azure/cosmos`. The relay cannot open the change feed without it. */
  readonly ChangeFeedStartFrom: CosmosFeedStart
  /**
   * Names of the consumers whose handler creates a document with the id of the message. That document then carries the
   * mark. Other consumers write a document for each mark.
   *
   * @remarks
   * The mark is the field `effectivelyOnce`. That saves a read and a write, but every repeat starts the handler, and is only
   * recognised at the first `tx.read` or at the commit.
   *
   * Such a mark lasts as long as its document. `tx.patch` keeps it, and so does `tx.replace` after `tx.read`. If a document has the
   * message's id but no mark, the message counts as a mismatch. That happens after a write that drops the field, and for documents
   * that you created before you used the package.
   */
  readonly markInDocument?: readonly string[] | undefined
}

export const COSMOS_OPTIONS: OptionTable<CosmosOptions, 'markInDocument'> = /* @__PURE__ */ new OptionTable(() => ({
  own: AS_GIVEN,
  ChangeFeedStartFrom: AS_GIVEN,
  markInDocument: { default: undefined, check: consumerNames },
}))

function consumerNames(name: string, value: unknown): readonly string[] {
  if (Array.isArray(value) && value.every((one) => typeof one === 'string')) return [...value]
  throw new TypeError(`${name} takes a list of consumers' names`)
}
