/** The catalog does not keep the comments above a definition, so they are read from the migrations. */

const CREATES = /^create (?:or replace |unique |constraint |unlogged )?(\w+) (?:concurrently )?(?::schema\.)?(\w+)/
const NAMES_TABLE = /^(?:create|alter) (?:unlogged )?table :schema\.(\w+)/
const NAMES_MEMBER = /(?:add column |add constraint |^ {2}constraint |^ {2}(?!add ))(\w+)/
/** It describes the file, not the first object. */
const HEADER = /^-- \d{4}_[\s\S]*?-- compatible:.*\n(?:-- {3}.*\n)*/
/** Such a comment makes sense only after the one that it replaces. */
const ONLY_A_CHANGE = /^-- (Also |As in \d{4})/

/**
 * The current comment of each object, after the name of the file that last defined it. The key is `table job_event`, the
 * result of `functionKey`, or `operation.fence` for a column or a constraint. A definition without a comment keeps the last one.
 *
 * @param files - Texts by name, in the order in which they are applied.
 * @param whole - Comments that take the place of those in the files (./whole-comments.ts).
 * @throws If the last comment of a function describes only a change.
 */
export function commentsOf(
  files: Readonly<Record<string, string>>,
  whole: Readonly<Record<string, string>> = {},
): ReadonlyMap<string, readonly string[]> {
  const comments = new Map<string, readonly string[]>()
  for (const [file, text] of Object.entries(files)) {
    let above: string[] = []
    let table: string | undefined
    const lines = text.replace(HEADER, '').split('\n')
    for (const [at, line] of lines.entries()) {
      if (/^\s*--/.test(line)) {
        above.push(line.trim())
        continue
      }
      if (/^\S/.test(line)) table = NAMES_TABLE.exec(line)?.[1]
      const [, kind, name] = CREATES.exec(line) ?? []
      const member = NAMES_MEMBER.exec(line)?.[1]
      if (name !== undefined) {
        const key = kind === 'function' ? functionKey(name, lines.slice(at).join('\n')) : `${kind} ${name}`
        const own = asComment(whole[`${file.slice(0, 4)} ${name}`]) ?? above
        const earlier = comments.get(key)?.slice(1) ?? []
        comments.set(key, [`-- From ${file}`, ...(own.length > 0 ? own : earlier)])
      } else if (table !== undefined && member !== undefined && above.length > 0) {
        comments.set(`${table}.${member}`, above)
      }
      above = []
    }
  }
  for (const [key, [, first = '']] of comments) {
    if (key.startsWith('function ') && ONLY_A_CHANGE.test(first))
      throw new Error(`the comment of ${key} describes only a change: copy the whole comment from schema/, and edit it`)
  }
  return comments
}

/** The forms of an overloaded function differ in the number of their parameters, whose names start with `p_`. */
export function functionKey(name: string, definition: string): string {
  const [head = ''] = definition.replaceAll(/--.*/g, '').split(/\b(?:returns|language)\b/i, 1)
  return `function ${name}/${head.match(/\bp_\w+/g)?.length ?? 0}`
}

function asComment(text: string | undefined): readonly string[] | undefined {
  return text?.split('\n').map((line) => `-- ${line}`.trimEnd())
}
