import pg from 'pg'
import { describe, expect, it } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { readJson } from '../../src/domain/inbox/message/body.ts'
import { createOnce } from '../../src/index.ts'
import { losesDigits, parseExactly } from '../../src/shared/exact-json.ts'
import { createDatabase } from '../support/database.ts'
import { seededRandom } from '../support/seeded-random.ts'

describe('integers that a number cannot hold', () => {
  it('are BigInts in a message, and everything else is as JSON.parse gives it', () => {
    const body =
      '{"account":9007199254740993,"cents":-9007199254740993,"even":9007199254740994,"rate":0.1234567890123456789}'
    expect(readJson(Buffer.from(body))).toEqual({
      account: 9007199254740993n,
      cents: -9007199254740993n,
      even: 9007199254740994,
      rate: 0.12345678901234568,
    })
  })

  it.each(['1152921504606846976', '1541815603606036480', '-9223372036854775808', `1${'0'.repeat(21)}`])(
    '%s keeps its digits on the way to a driver, although a number has its value',
    (digits) => {
      expect(String(readJson(Buffer.from(digits)))).toBe(digits)
      expect(losesDigits(digits)).toBe(true)
    },
  )

  it.each([
    '"9007199254740993"',
    '{"9007199254740993":"a \\\\\\" 9007199254740993"}',
    '[9007199254740991,1e16,9007199254740993.5,9007199254740993e2,1e0000000000000000001]',
    '100000000000000000',
  ])('%s has none', (text) => {
    expect(parseExactly(text)).toEqual(JSON.parse(text))
    expect(losesDigits(text)).toBe(false)
  })

  it.each([
    '09007199254740993',
    '--9007199254740993',
    '1 9007199254740993',
    '{9007199254740993:1}x',
    '[9007199254740993',
  ])('%s is still refused as invalid JSON', (text) => {
    expect(() => parseExactly(text)).toThrow(SyntaxError)
  })

  it('an integer with too many digits is refused with a clear error', () => {
    expect(() => readJson(Buffer.from(`[${'9'.repeat(10_001)}]`))).toThrow('an integer has 10001 digits')
    expect(parseExactly('9'.repeat(10_000))).toBe(10n ** 10_000n - 1n)
  })

  it('stay exact in the rows of a statement, also when the operation is repeated', async () => {
    const database = await createDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    try {
      const once = createOnce({ store: postgres(pool) })
      await once.migrate()
      await pool.query('create table account (id bigint)')
      const open = () =>
        once.statement(
          { scope: 'bank', key: 'open', payload: null },
          { text: 'insert into account values (9007199254740993) returning id' },
        )
      expect((await open()).value).toEqual([{ id: 9007199254740993n }])
      expect(await open()).toMatchObject({ value: [{ id: 9007199254740993n }], replayed: true })
    } finally {
      await pool.end()
      await database.drop()
    }
  })

  it('any output of JSON.stringify is read back unchanged', () => {
    const random = seededRandom(2 ** 53)
    for (let run = 0; run < 2_000; run += 1) {
      const value = Math.floor(random() * 2 ** (50 + Math.floor(random() * 30)))
      const text = JSON.stringify([value, String(value), { [String(value)]: -value }])
      expect(parseExactly(text)).toEqual(JSON.parse(text))
    }
  })
})
