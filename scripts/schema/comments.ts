/** The catalog does not keep the comments above a definition, so they are read from the migrations. */

const CREATES = /^create (?:or replace |unique |constraint |unlogged )?(\w+) (?:concurrently )?(?::schema\.)?(\w+)/
const NAMES_TABLE = /^(?:create|alter) (?:unlogged )?table :schema\.(\w+)/
const NAMES_MEMBER = /(?:add column |add constraint |^ {2}constraint |^ {2}(?!add ))(\w+)/
/** It describes the file, not the first object. */
const HEADER = /^-- \d{4}_[\s\S]*?-- compatible:.*\n(?:-- {3}.*\n)*/

/**
 * The current comment of each object, after the name of the file that last defined it. The key is `table job_event`,
 * or `operation.fence` for a column or a constraint. A definition without a comment keeps the last one.
 *
 * @param files - Texts by name, in the order in which they are applied.
 */
export function commentsOf(files: Readonly<Record<string, string>>): ReadonlyMap<string, readonly string[]> {
  const comments = new Map<string, readonly string[]>()
  for (const [file, text] of Object.entries(files)) {
    let above: string[] = []
    let table: string | undefined
    for (const line of text.replace(HEADER, '').split('\n')) {
      if (/^\s*--/.test(line)) {
        above.push(line.trim())
        continue
      }
      if (/^\S/.test(line)) table = NAMES_TABLE.exec(line)?.[1]
      const [, kind, name] = CREATES.exec(line) ?? []
      const member = NAMES_MEMBER.exec(line)?.[1]
      if (name !== undefined) {
        const key = `${kind} ${name}`
        const earlier = comments.get(key)?.slice(1) ?? []
        comments.set(key, [`-- From ${file}`, ...(above.length > 0 ? above : earlier)])
      } else if (table !== undefined && member !== undefined && above.length > 0) {
        comments.set(`${table}.${member}`, above)
      }
      above = []
    }
  }
  return comments
}
