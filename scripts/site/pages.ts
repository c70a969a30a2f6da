/** Selects the files of the repository that the site shows, and adapts their links. */
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'

/** Code is matched too, so that a link inside it stays as it is. */
const CODE_OR_LINK = /^ *```[\s\S]*?^ *```|`[^`\n]+`|(!?)\[((?:`[^`\n]+`|[^[\]`])*)\]\(([^)#\s]+)(#[^)\s]*)?\)/gm

/** The path of a Markdown file in the site. A README is the first page of its folder. */
export const pageOf = (path: string): string => path.replace(/(^|\/)README\.md$/, '$1index.md')

/**
 * Copies README.md and every page and picture that its links reach. Other files of docs/ become downloads. The site
 * holds no source code, so a link to any other file or folder becomes text that names the path.
 *
 * @throws {Error} A link leads to no file.
 */
export function copyPages(root: string, out: string): void {
  const pages = new Set(['README.md'])
  for (const page of pages) {
    const adapt = (whole: string, image: string, label: string, target: string | undefined, anchor = ''): string => {
      if (target === undefined || URL.canParse(target)) return whole
      const path = posix.join(posix.dirname(page), target)
      if (!existsSync(join(root, path))) throw new Error(`${page}: ${target} does not exist`)
      if (image !== '') {
        cpSync(join(root, path), join(out, path))
        return whole
      }
      // api/ has the report for reviews, and its place in the site belongs to the API reference.
      if (path.endsWith('.md') && !path.startsWith('api/')) {
        pages.add(path)
        return `[${label}](${pageOf(target)}${anchor})`
      }
      if (path.startsWith('docs/') && posix.extname(path) !== '') {
        cpSync(join(root, path), join(out, 'public', path))
        return `<a href="${target}" download>${label}</a>`
      }
      return path.endsWith(label.replaceAll('`', '')) ? `\`${path}\`` : `${label} (\`${path}\`)`
    }
    const copy = join(out, pageOf(page))
    mkdirSync(dirname(copy), { recursive: true })
    writeFileSync(copy, readFileSync(join(root, page), 'utf8').replaceAll(CODE_OR_LINK, adapt))
  }
}
