/** Errors name where a pool leads and which setting says so, and never a password. */
import { afterEach, expect, test, vi } from 'vitest'
import { roleOf, serverAt } from '../../../../../src/adapters/stores/postgres/connection/database-address.ts'

const from = (options: object) => serverAt({ pool: { options } })

afterEach(() => {
  vi.unstubAllEnvs()
})

test.each([
  ['postgres://ann:s3cret@db.internal:6432/shop', 'PostgreSQL at db.internal:6432, database shop, user ann'],
  ['postgres://ann@db.internal/my%20shop', 'PostgreSQL at db.internal:5432, database my shop, user ann'],
  ['postgres://ann:s3cret@/shop?host=/run/postgresql', 'PostgreSQL at /run/postgresql:5432, database shop, user ann'],
  ['postgres://db/shop?user=ann@corp&password=s3cret@', 'PostgreSQL at db:5432, database shop, user ann@corp'],
  ['/run/postgresql shop', 'PostgreSQL at /run/postgresql:5432, database shop'],
])('a connection string is named by its parts: %s', (connectionString, server) => {
  vi.stubEnv('PGPORT', undefined)
  vi.stubEnv('PGUSER', '')
  vi.stubEnv('USER', '')
  expect(from({ connectionString })).toBe(`${server} (from the connectionString of the pool)`)
})

test('the variable that holds the connection string is named', () => {
  vi.stubEnv('SHOP_DB', 'postgres://ann@db.internal/shop')
  expect(from({ connectionString: process.env['SHOP_DB'] })).toContain('(from SHOP_DB)')
  vi.stubEnv('DATABASE_URL', process.env['SHOP_DB'])
  expect(from({ connectionString: process.env['SHOP_DB'] })).toContain('(from DATABASE_URL)')
})

test('without a connection string the options, the PG variables and the defaults are distinguished', () => {
  expect(from({ host: 'db', port: 1, database: 'shop', user: 'ann' })).toBe(
    'PostgreSQL at db:1, database shop, user ann (from the options of the pool)',
  )
  vi.stubEnv('PGHOST', 'other')
  expect(from({})).toMatch(/^PostgreSQL at other:.* \(from PGHOST\)$/)
  vi.stubEnv('PGHOST', undefined)
  expect(from({})).toMatch(
    /^PostgreSQL at localhost:.* \(the default, because no connectionString, host or PGHOST is set\)$/,
  )
  expect(serverAt({ pool: {} })).toBe('PostgreSQL')
})

test.each(['12/34', '12#34', '12?34', 'a/b', 'a#b'])(
  'nothing of a password that cuts the connection string in two is shown: %s',
  (password) => {
    const shown = from({ connectionString: `postgres://ann:${password}@127.0.0.1:1/shop` })
    expect(shown).toContain('write special characters of its password in percent code')
    for (const part of password.split(/\W/)) expect(shown.replace('%23', '')).not.toContain(`:${part}`)
    expect(shown).not.toMatch(/34|12/)
  },
)

test('rights are missing for the role that the connection sets, not for its user', () => {
  const url = 'postgres://login@127.0.0.1:1/shop'
  const settings = [
    { connectionString: `${url}?options=-c%20role%3Dapp` },
    { connectionString: url, options: '-c jit=off --role=app' },
    { connectionString: url, options: '-c session_replication_role=replica' },
  ]
  expect(settings.map((options) => roleOf({ pool: { options } }))).toEqual(['app', 'app', 'login'])
})
