/**
 * Checks that every relative link and anchor in the tracked Markdown files leads somewhere, and that pages of the package
 * lead to files of the package. The same for each page that a message, an alert or a comment names by its path.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, normalize, relative } from 'node:path'
import { anchorsOf, isForContributors, linksOf } from '../docs/markdown.ts'

const files = execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard', '*.md'], {
  encoding: 'utf8',
})
  .split('\n')
  .filter((path) => path !== '' && existsSync(path) && !path.startsWith('test/vectors/') && !path.startsWith('api/'))

const { files: listed } = JSON.parse(readFileSync('package.json', 'utf8')) as { files: string[] }
/** Whether npm packs the file. */
const isPacked = (path: string): boolean =>
  [...listed, 'README.md', 'LICENSE', 'package.json'].includes(path.split('/')[0] ?? '')

const problems: string[] = []
for (const path of files) {
  for (const { target, line } of linksOf(readFileSync(path, 'utf8'))) {
    if (/^(https?|mailto):/.test(target)) continue
    const [file = '', anchor] = target.split('#')
    const leads = file === '' ? path : normalize(join(dirname(path), decodeURIComponent(file)))
    const where = `${path}:${line}`
    if (relative('.', leads).startsWith('..')) problems.push(`${where}: ${target} leaves the repository`)
    else if (!existsSync(leads)) problems.push(`${where}: ${target} does not exist`)
    else if (isPacked(path) && !isPacked(leads) && !isForContributors(path, target))
      problems.push(`${where}: ${target} is not in the package`)
    else if (anchor !== undefined && statSync(leads).isFile() && leads.endsWith('.md')) {
      if (!anchorsOf(readFileSync(leads, 'utf8')).has(anchor)) problems.push(`${where}: ${target} has no such heading`)
    }
  }
}
for (const mention of mentionsOfPages()) {
  const [, where = '', page = '', anchor] = /^(.+?:\d+):([^#]+)(?:#(.+))?$/.exec(mention) ?? []
  if (!existsSync(page)) problems.push(`${where}: ${page} does not exist`)
  else if (anchor !== undefined && !anchorsOf(readFileSync(page, 'utf8')).has(anchor))
    problems.push(`${where}: ${page}#${anchor} has no such heading`)
}
for (const problem of problems) console.error(problem)
if (problems.length > 0) process.exitCode = 1
else console.log(`the links of ${files.length} documents lead somewhere`)

/** As `FILE:LINE:docs/PAGE.md#ANCHOR`. */
function mentionsOfPages(): string[] {
  const places = ['src', 'tools', 'console', 'examples', 'bench', 'docs/**.yml', 'docs/**.yaml', 'docs/**.json']
  const pattern = String.raw`(?<![\w/])docs/[\w/-]+\.md(#[\w-]+)?`
  const found = execFileSync('git', ['grep', '--untracked', '-onP', pattern, '--', ...places], { encoding: 'utf8' })
  return found.trimEnd().split('\n')
}
