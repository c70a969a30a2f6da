/** docs/operate/monitor.md and `EventsOfPart` have the same events. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const captured = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map((match) => match[1] ?? '')
const namesOf = (parts: readonly string[], results: readonly string[]) =>
  parts.flatMap((part) => results.map((result) => `${part}.${result}`))

function declared(): string[] {
  const source = readFileSync('src/shared/events/event.ts', 'utf8').replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, '')
  const [members = ''] = captured(source, /interface EventsOfPart \{([^}]*)/g)
  const aliasOf = (name: string) => captured(source, new RegExp(`type ${name} =([\\s|'\\w]*?)export`, 'g')).join()
  return members
    .split('readonly ')
    .slice(1)
    .flatMap((member) => {
      const results = captured(member.replaceAll(/\b[A-Z]\w+/g, aliasOf), /'(\w+)'/g)
      return namesOf(captured(member, /^(\w+):/g), results)
    })
}

test('each event has one row in docs/operate/monitor.md, and each row has only events that exist', () => {
  const [table = ''] = captured(readFileSync('docs/operate/monitor.md', 'utf8'), /^(\| Part .*(?:\n\|.*)*)/gm)
  const rows = captured(table, /^\| (`.*)/gm)
  const listed = rows.flatMap((row) => {
    const [parts = [], results = []] = row.split('|').map((cell) => captured(cell, /`(\w+)`/g))
    return namesOf(parts, results)
  })
  expect(listed).toContain('route.replayed')
  expect(listed.sort()).toEqual(declared().sort())
})
