/** The reader of `.sql` files. */
import { expect, test } from 'vitest'
import { statementsOf } from '../../../scripts/build/sql-file.ts'
import { sqlFiles } from '../../../scripts/build/sql-modules.ts'
import { statementName } from '../../../src/shared/sql-statement.ts'

const read = (file: string) => statementsOf('a.sql', file)

test('a parameter keeps the position of its first use, and literals and comments hold none', () => {
  const file = [
    '-- name: order.find_one',
    '-- prepared: no',
    '-- columns: id, note',
    '-- Finds an order.',
    `select id, ':b;  -- $1' as note -- it's not :c;`,
    'from :schema.orders',
    'where id = any(:ids::uuid[]) and n = :n::int and m = :n;',
  ]
  for (const lineEnd of ['\n', '\r\n']) {
    expect(read(file.join(lineEnd))).toMatchObject([
      {
        member: 'findOne',
        about: 'Finds an order.',
        prepared: false,
        columns: ['id', 'note'],
        text: `select id, ':b;  -- $1' as note from :schema.orders where id = any($1::uuid[]) and n = $2::int and m = $2`,
        parameters: [
          { name: 'ids', type: 'uuid[]' },
          { name: 'n', type: 'int' },
        ],
      },
    ])
  }
})

test.each([
  ['select 1;', 'a statement starts with'],
  ['-- name: find\nselect 1;', 'is not of the form place.name'],
  ['-- name: a.b\nselect 1', 'does not end with a semicolon'],
  ['-- name: a.b\nselect 1; select 2;', 'holds two statements'],
  ['-- name: a.b\nselect $1;', 'has a parameter without a name'],
  ['-- name: a.b\nselect :n;', 'needs a cast at the first use of :n'],
  ['-- name: a.b\nselect 1;\n-- name: c.b\nselect 2;', 'two statements are named b'],
])('%j is refused', (file, problem) => {
  expect(() => read(file)).toThrow(problem)
})

test('no two statements are prepared under one name, however long the name of the schema is', () => {
  const labels = [...sqlFiles().values()].flat().map(({ name }) => name)
  const names = ['effectively_once', 's'.repeat(63), `${'s'.repeat(62)}t`].flatMap((schema) =>
    labels.map((label) => statementName(schema, label).slice(0, 63)),
  )
  expect(names.filter((name, at) => names.indexOf(name) < at)).toEqual([])
})

test('a statement gets another prepared name if its text changes', () => {
  expect(read('-- name: a.b\nselect 1;')[0]?.name).not.toBe(read('-- name: a.b\nselect 2;')[0]?.name)
})

test('a prepared name leaves room for the suffix of a batch, for every length of the schema', () => {
  for (let length = 1; length <= 63; length++) {
    expect(`${statementName('s'.repeat(length), 'job_gate')}_b`.length).toBeLessThanOrEqual(63)
  }
})
