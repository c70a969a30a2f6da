/**
 * Extracts: the code that documents show from files, so that a reader sees the text that the tests run.
 *
 * A fence names its source after the language: `ts examples/pay.ts` holds the whole file, `ts examples/pay.ts#charge`
 * the lines between `// #region charge` and `// #endregion`, without their common indentation.
 *
 * A `diff` fence shows lines that end with `// added`, and regions named `added`, as added. It shows comments
 * `// removed: CODE` as removed.
 */
import { readFileSync } from 'node:fs'

/** A fence whose second word is a path; its text belongs to the file. */
const EXTRACT =
  /^(?<indent> *)```(?<language>\w+) (?<source>[^\s`]*\/[^\s`]*)[^\S\n]*\n[\s\S]*?^\k<indent>```[^\S\n]*$/gm
const MARKER = /^\s*(?:\/\/|--|#) #(?:region (?<name>[\w-]+)|endregion)\s*$/

/** The page with the present text of the files that it shows. */
export function withExtracts(page: string, read = (path: string): string => readFileSync(path, 'utf8')): string {
  return page.replaceAll(EXTRACT, (...match) => {
    const { indent = '', language = '', source = '' } = match.at(-1) as Record<string, string>
    const [path = '', region] = source.split('#')
    const code = extractOf(source, read(path), region)
    const text = (language === 'diff' ? code.replaceAll(/^.+$/gm, diffLine) : code).replaceAll(/^(?=.)/gm, indent)
    return `${indent}\`\`\`${language} ${source}\n${text}${indent}\`\`\``
  })
}

function diffLine(line: string): string {
  if (line.endsWith(' // added')) return `+${line.replace(/ \/\/ added$/, '')}`
  return line.includes('// removed: ') ? `-${line.replace('// removed: ', '')}` : ` ${line}`
}

/** The text of a file, or of one region of it, without the markers of regions. */
export function extractOf(source: string, text: string, region: string | undefined): string {
  const lines: string[] = []
  const open: (string | undefined)[] = []
  let found = region === undefined
  for (const line of text.trimEnd().split('\n')) {
    const marker = MARKER.exec(line)
    if (marker === null) {
      if (region === undefined || open.includes(region)) lines.push(open.includes('added') ? `${line} // added` : line)
    } else if (marker.groups?.['name'] === undefined) {
      open.pop()
    } else {
      open.push(marker.groups['name'])
      found ||= marker.groups['name'] === region
    }
  }
  if (!found) throw new Error(`${source}: the file has no line "// #region ${region}"`)
  const indents = lines.filter((line) => line !== '').map((line) => line.length - line.trimStart().length)
  const common = Math.min(...indents)
  const shown = lines.map((line) => line.slice(common)).join('\n')
  return `${shown.replaceAll(/^\n+|\n+$/g, '')}\n`
}
