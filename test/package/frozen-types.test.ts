/** Applications implement these types, as test doubles or as stores. ./frozen-types.json has their members of 0.3.0. */
import { readdirSync, readFileSync } from 'node:fs'
import { parseAst } from 'rolldown/parseAst'
import { expect, test } from 'vitest'
import frozen from './frozen-types.json' with { type: 'json' }

const INTERNAL = /@internal\b(?:(?!\*\/)[\s\S])*\*\/\s*$/

/** The members of a file's interfaces. The name of an optional one ends in `?`. */
function membersIn(path: string) {
  const text = readFileSync(path, 'utf8')
  const isTagged = ({ start }: { start: number }) => INTERNAL.test(text.slice(0, start))
  return parseAst(text, { lang: 'ts' }).body.flatMap((statement) => {
    const type = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
    if (type?.type !== 'TSInterfaceDeclaration' || isTagged(statement)) return []
    return type.body.body
      .filter((member) => 'key' in member)
      .map((member) => ({
        owner: type.id.name,
        name: text.slice(member.key.start, member.key.end) + (member.optional ? '?' : ''),
        isMethod: member.type === 'TSMethodSignature' || text.slice(member.start, member.end).includes('=>'),
        isInternal: isTagged(member),
      }))
  })
}

test.for(Object.entries(frozen.doubles))(
  '%s keeps its members: a new one belongs on its Live type',
  ([place, names]) => {
    const [path = '', type] = place.split(' ')
    const members = membersIn(path).filter(({ owner }) => owner === type)
    expect(members.map(({ name }) => name).sort()).toEqual(names.split(' '))
  },
)

test('a method or part of a store that 0.3.0 did not have is optional and tagged as internal', () => {
  const released: Readonly<Record<string, string>> = frozen.stores
  const added = readdirSync('src/contracts/store', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => membersIn(`src/contracts/store/${file}`))
    .filter(({ owner, isMethod }) => isMethod || owner in released)
    .filter(({ owner, name }) => released[owner]?.split(' ').includes(name) !== true)
  expect(added.filter(({ name, isInternal }) => !isInternal || !name.endsWith('?'))).toEqual([])
})
