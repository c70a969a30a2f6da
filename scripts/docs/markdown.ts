/** Reads the headings, links and fenced blocks of a Markdown file, for the document checks. */

export interface Fence {
  /** Words after the three backticks: language first. */
  readonly words: readonly string[]
  readonly code: string
  /** Line of the opening backticks, from 1. */
  readonly line: number
}

/** Fenced blocks in order. */
export function fencesOf(markdown: string): readonly Fence[] {
  const fences: Fence[] = []
  const pattern = /^(?<indent> *)```(?<info>[^\n`]*)\n(?<code>[\s\S]*?)^\k<indent>```[^\S\n]*$/gm
  for (const match of markdown.matchAll(pattern)) {
    const { indent = '', info = '', code = '' } = match.groups ?? {}
    fences.push({
      words: info.trim().split(/\s+/).filter(Boolean),
      code: code.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
      line: markdown.slice(0, match.index).split('\n').length,
    })
  }
  return fences
}

/** The text without fenced blocks, inline code and comments; line numbers are kept. */
function prose(markdown: string): string {
  const blank = (text: string): string => text.replaceAll(/[^\n]/g, ' ')
  return markdown
    .replaceAll(/^( *)```[\s\S]*?^\1```/gm, blank)
    .replaceAll(/<!--[\s\S]*?-->/g, blank)
    .replaceAll(/`[^`\n]+`/g, blank)
}

/** The anchor that GitHub makes from the text of a heading. */
export function slugOf(text: string): string {
  return text
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(/\s/g, '-')
}

/** The anchors of a page. A repeated heading gets a number, as on GitHub. */
export function anchorsOf(markdown: string): ReadonlySet<string> {
  const anchors = new Set<string>()
  const withoutFences = markdown.replaceAll(/^( *)```[\s\S]*?^\1```/gm, '')
  for (const [, heading = ''] of withoutFences.matchAll(/^#{1,6}\s+(.+?)\s*#*$/gm)) {
    const slug = slugOf(heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1'))
    let anchor = slug
    for (let n = 1; anchors.has(anchor); n += 1) anchor = `${slug}-${n}`
    anchors.add(anchor)
  }
  for (const [, id = ''] of markdown.matchAll(/<a (?:id|name)="([^"]+)"/g)) anchors.add(id)
  return anchors
}

/** Targets of links and images, with the line they stand on. */
export function linksOf(markdown: string): readonly { readonly target: string; readonly line: number }[] {
  const text = prose(markdown)
  const found: { target: string; line: number }[] = []
  for (const match of text.matchAll(/\]\(\s*<?([^)\s>]+)>?[^)]*\)|^\[[^\]]+\]:\s+(\S+)/gm)) {
    found.push({ target: match[1] ?? match[2] ?? '', line: text.slice(0, match.index).split('\n').length })
  }
  return found
}

/** The README is also the first page of the repository, so it may link these two pages, which the package lacks. */
export function isForContributors(page: string, target: string): boolean {
  return page === 'README.md' && ['ARCHITECTURE.md', 'CONTRIBUTING.md'].includes(target)
}
