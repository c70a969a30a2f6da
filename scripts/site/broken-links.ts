/** Checks the finished HTML, because VitePress checks neither anchors nor the links of the sidebar. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'

const ORIGIN = 'https://site.invalid'

/** Lists links to a missing file or anchor, and each picture, script or style that a page loads from another host. */
export function brokenLinks(site: string): readonly string[] {
  const pages = new Map(
    readdirSync(site, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.html'))
      .map((path) => [`/${path.replaceAll(sep, '/')}`, readFileSync(join(site, path), 'utf8')]),
  )
  const problems = new Set<string>()
  for (const [page, html] of pages) {
    for (const [, tag, target = ''] of html.matchAll(/<(\w+)[^<>]*? (?:href|src)="(?!data:)([^"]*)"/g)) {
      const url = new URL(target, ORIGIN + page)
      const path = decodeURIComponent(url.pathname).replace(/\/$/, '/index.html')
      const anchor = decodeURIComponent(url.hash.slice(1))
      if (url.origin !== ORIGIN) {
        if (tag !== 'a') problems.add(`${page}: ${target} is loaded from another host`)
      } else if (!pages.has(path) && !existsSync(join(site, path))) {
        problems.add(`${page}: ${target} does not exist`)
      } else if (anchor !== '' && !pages.get(path)?.includes(` id="${anchor}"`)) {
        problems.add(`${page}: ${target} has no such anchor`)
      }
    }
  }
  return [...problems]
}
