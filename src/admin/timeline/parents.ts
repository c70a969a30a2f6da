/**
 * Parents: the operations of a timeline that have children, for the top of `show` and of the console's page.
 *
 * @module
 */

import { childrenOf, type ShownChildren } from '../inspection/children.ts'
import type { LinkedOperation } from './linked-operation.ts'

/** An operation that has called `op.startChildren`. Its counts include the children that the timeline leaves out. */
export interface TimelineParent extends ShownChildren {
  readonly id: string
  /** Its kind or route. */
  readonly name?: string | undefined
  /** `command` has the words after `effectively-once` that show the child. */
  readonly needPerson: readonly (ShownChildren['needPerson'][number] & { readonly command: string })[]
  /** The number of further children that need a person. */
  readonly unlisted: number
  /** If some children have children of their own: the number of children that were not read, and may have some too. */
  readonly unread: number
}

/** A parent with a child that needs a person is never left out. */
const PARENTS_MAX = 3

/** The named operation comes first, then its own parent, then those with a child that needs a person. */
export function parentsIn(operations: readonly LinkedOperation[], namedId: string | undefined): TimelineParent[] {
  const parents = operations.flatMap(({ id, name, relatives }) => {
    const children = childrenOf(relatives)
    if (children === undefined) return []
    const read = operations.filter((one) => parentIdOf(one) === id && one.rerun === undefined)
    const hasGrandchildren = read.some((child) => childrenOf(child.relatives) !== undefined)
    const total = Object.values(children.counts).reduce((sum, count) => sum + count, 0)
    return { ...parentOf(id, children), name, unread: hasGrandchildren ? Math.max(0, total - read.length) : 0 }
  })
  const above = parentIdOf(operations.find(({ id }) => id === namedId))
  const rank = ({ id, needPerson }: TimelineParent) =>
    [id === namedId, id === above, needPerson.length > 0, true].indexOf(true)
  return parents
    .sort((one, other) => rank(one) - rank(other))
    .filter(({ needPerson }, at) => at < PARENTS_MAX || needPerson.length > 0)
}

export function parentOf(id: string, children: ShownChildren): TimelineParent {
  const { parked = 0, unknown = 0, refused = 0 } = children.counts
  const needPerson = children.needPerson.map((child) => ({ ...child, command: `show ${child.id}` }))
  return { id, ...children, needPerson, unlisted: parked + unknown + refused - needPerson.length, unread: 0 }
}

function parentIdOf(operation: LinkedOperation | undefined): string | undefined {
  const family = operation?.lineage.family
  return family?.parentStartMs === undefined ? undefined : family.parent
}
