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
  const wordsOfTheManual = new Map(
    Object.entries({ dlq: 'quarantine', gdpr: 'erase', overhead: 'cost', benchmark: 'performance', ttl: 'retention' }),
  )
  return (wordsOfTheManual.get(word) ?? word)
    .replace(/^expir(y|ation)$/, 'expire')
    .replace(/(?<=...)ie[sd]$/, 'y')
    .replace(/(?<=..[^su])s$/, '')
    .replace(/(?<=....)(ing|ion|ure|ed|e)$/, '')
}

/** Ranks the first pages and the guides highest, and the API reference, which has ten times as many pages, lowest. */
export const boostDocument = (id: string): number => {
  if (id.startsWith('/api/')) return 0.2
  // These pages mention every topic, but do not explain how to use it.
  if (/CHANGELOG|drill-findings/.test(id)) return 0.5
  if (id.startsWith('/#') || id.startsWith('/docs/start/')) return 1.2
  return id.startsWith('/docs/reference/') ? 0.8 : 1
}

/** The weights of a section's heading, of the headings above it, of its text, and of the options that it defines. */
export const boost = { title: 3, titles: 2, text: 2, options: 6 }

/**
 * Adds the field `options`, because one mention in a long table ranks below any mention in a short paragraph. Names that
 * are plain words, such as `key`, are left out: most searches for them do not mean the option.
 */
export const extractField = (section: Readonly<Record<string, string>>, field: string): string => {
  if (field !== 'options') return section[field] ?? ''
  if (!section['id']?.startsWith('/docs/reference/options.')) return ''
  // In the text of a table each cell is a line, and each row follows an empty line.
  return section['text']?.match(/(?<=\n\n)[a-z.]+[A-Z][\w.]*$/gm)?.join(' ') ?? ''
}

/** Only the last word may be unfinished. */
export const prefix = (_term: string, at: number, terms: readonly string[]): boolean => at === terms.length - 1

/** A long word may have one typing error. In a short one, such as "409", it would make another word. */
export const fuzzy = (term: string): number | false => term.length > 5 && 1
