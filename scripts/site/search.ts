/**
 * The ranking of the site's search, as options of MiniSearch.
 *
 * VitePress sends these functions to the browser as text, so they must not use anything outside their own bodies.
 */

/** Drops the filler words of a question, and cuts endings, so that "retried" finds "retries". */
export const processTerm = (term: string): string | null => {
  const word = term.toLowerCase()
  if (/^(an?|and|are|be|can|do|does|for|how|i|if|in|is|it|my|of|on|or|should|the|to|what|when|why|with)$/.test(word))
    return null
  return word
    .replace(/(?<=...)ie[sd]$/, 'y')
    .replace(/(?<=..[^su])s$/, '')
    .replace(/(?<=....)(ing|ed|e)$/, '')
}

/** Ranks guides above the reference, and both above the API reference, which has ten times as many pages. */
export const boostDocument = (id: string): number => {
  if (id.startsWith('/api/')) return 0.2
  if (/CHANGELOG|upgrading/.test(id)) return 0.5
  return id.startsWith('/docs/reference/') ? 0.8 : 1
}

/** Only the last word may be unfinished. */
export const prefix = (_term: string, at: number, terms: readonly string[]): boolean => at === terms.length - 1

/** A long word may have one typing error. In a short one, such as "409", it would make another word. */
export const fuzzy = (term: string): number | false => term.length > 5 && 1
