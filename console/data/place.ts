/**
 * Place: the page and its parameters, in the fragment of the address, which no server or proxy sees.
 *
 * @module
 */

import type { BulkFilter } from '../../src/admin/bulk/filter.ts'
import type { TimelineReference } from '../../src/admin/timeline/timeline.ts'
import { Shared } from './shared.ts'

export type Parameters = Readonly<Record<string, string | undefined>>

export interface Place {
  readonly page: string
  readonly parameters: Parameters
}

export const place = new Shared(placeOf(location.hash))

/** A browser would restore a position before the page is drawn, and so only as far as the page that was left reaches. */
const scrolled = new Map<string, number>()
history.scrollRestoration = 'manual'
history.replaceState('visited', '')
addEventListener('hashchange', ({ oldURL, newURL }) => {
  const next = placeOf(location.hash)
  const isSameList = next.page === place.value.page && !['timeline', 'search'].includes(next.page)
  scrolled.set(oldURL, scrollY)
  const top = scrolled.get(newURL) ?? 0
  if (history.state !== null) requestAnimationFrame(() => scrollTo(0, top))
  else if (!isSameList) scrollTo(0, 0)
  history.replaceState('visited', '')
  place.set(next)
})

export function linkTo(page: string, parameters: Parameters = {}): string {
  const query = new URLSearchParams(
    Object.entries(parameters).filter((one): one is [string, string] => Boolean(one[1])),
  )
  return `#/${page}${query.size === 0 ? '' : `?${query}`}`
}

export function linkToStory(reference: TimelineReference): string {
  return linkTo('timeline', reference)
}

export function linkToItems(
  { of, waiting, cause, error, consumer, kind, topic, exact }: BulkFilter,
  after?: string,
): string {
  const chosen = { waiting: waiting?.toString(), cause, error, consumer, kind, topic, exact: exact?.toString(), after }
  return of === 'operations' ? linkTo('operations', chosen) : linkTo('messages', { of, ...chosen })
}

/** The reverse of `linkToItems`. */
export function filterOf(
  of: BulkFilter['of'],
  { waiting, cause, error, consumer, kind, topic, exact }: Parameters,
): BulkFilter {
  const flag = (text: string | undefined) => (text === undefined ? undefined : text === 'true')
  return { of, waiting: flag(waiting), cause, error, consumer, kind, topic, exact: flag(exact) }
}

function placeOf(hash: string): Place {
  const [, page = '', query = ''] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? []
  return { page: page || 'attention', parameters: Object.fromEntries(new URLSearchParams(query)) }
}
