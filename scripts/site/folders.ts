/** The Markdown that VitePress reads: copies of the manual's pages, and the API reference. */
export const PAGES = '.tmp/site-pages'

/** The finished site. */
export const SITE = '.tmp/site'
