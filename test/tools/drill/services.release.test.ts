/** Handlers that use Redis, mail, MySQL and unknown protocols, and the examples of docs/operate/drills.md. */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type DrillOptions, type DrillResult, drill } from '../../../tools/drill/drill.ts'
import { findings } from '../../../tools/drill/report/findings.ts'
import { askRedis } from '../../../tools/drill/resources/redis-client.ts'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { type RedisService, startRedis } from '../../../tools/services/redis.ts'
import { canStartRedis } from '../../support/redis.ts'
import { canStartMariadb, startMariadb } from '../../support/services/mariadb.ts'
import { DRILL_MS } from './verdicts.ts'

vi.setConfig({ testTimeout: DRILL_MS })

let postgres: PostgresService

beforeAll(async () => {
  postgres = await startPostgres({ forgetful: true })
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await postgres.stop()
})

const handler = (name: string): string => `test/tools/drill/handlers/${name}.ts`
const run = (path: string, only: readonly string[], options: DrillOptions = {}): Promise<DrillResult> =>
  drill(path, { databaseUrl: postgres.url, throwAway: 'postgres', workers: 1, only, ...options })
const labels = ({ trace }: DrillResult): readonly string[] => trace.map(({ label }) => label)

/** Runs the windows that `expected` names, and compares their verdicts. */
async function expectVerdicts(path: string, expected: Readonly<Record<string, string>>): Promise<DrillResult> {
  const result = await run(path, Object.keys(expected))
  const verdicts = result.windows.map(({ name, reached, verdict }) => [name, reached ? verdict : 'not reached'])
  expect(Object.fromEntries(verdicts)).toMatchObject({ 'no fault': 'one effect', ...expected })
  return result
}

describe.skipIf(!canStartRedis)('Redis', () => {
  let usersOwn: RedisService

  beforeAll(async () => {
    usersOwn = await startRedis()
    vi.stubEnv('FIXED_PORT', String(usersOwn.port))
  })

  afterAll(() => usersOwn.stop())

  test.concurrent('R48: the Redis job of the guide loses its payment where the guide says', async () => {
    const result = await expectVerdicts('examples/drills/payments-redis.drill.ts', {
      'kill after redis:1:SET NX': 'LOST',
    })
    expect(labels(result)).toEqual(['SET NX', 'POST /v1/charges', 'RPUSH'])
  })

  test.concurrent('T15: a handler with a fixed address gets an empty Redis in each run, and the one there stays untouched', async () => {
    await askRedis(usersOwn, [
      ['SELECT', '2'],
      ['SET', 'payment', 'of the user'],
    ])
    await expectVerdicts(handler('redis-fixed-address'), {
      'answer lost after redis:1:SET NX': 'LOST',
      'answer lost after http:POST /v1/charges': 'DUPLICATE',
      'delivered twice before redis:1:SET NX': 'one effect',
    })
    const { text } = await askRedis(usersOwn, [['INFO', 'commandstats']])
    expect(text).toMatch(/cmdstat_set:calls=1,/)
    expect(text).not.toMatch(/cmdstat_(del|auth|flush)/)
  })

  test.concurrent('R48: a lock of five minutes expires in the drill, and the marker of finished work only by `expire`', async () => {
    const result = await expectVerdicts(handler('redis-long-lock'), {
      'kill after redis:4:EXEC (INCRBY, SET)': 'one effect',
      'paused beyond the lease before redis:4:EXEC (INCRBY, SET)': 'DUPLICATE',
      'delivered again after retention': 'DUPLICATE',
    })
    expect(labels(result)).toEqual(['SET NX', 'EXISTS', 'GET', 'EXEC (INCRBY, SET)', 'PUBLISH', 'DEL'])
  })

  test.concurrent('R48: a count in a Redis that the handler does not get ends the drill with what to add', async () => {
    await expect(run(handler('redis-counted-elsewhere'), [])).rejects.toThrow(
      /`effects` uses the Redis on port \d+.* Add `redis: true` to the drill file/,
    )
  })
})

test.concurrent('R48: a handler whose only effect is a mail is killed after it, and sends it twice', async () => {
  const result = await expectVerdicts('examples/drills/welcome-mail.drill.ts', {
    'kill after socket:1:send mail': 'DUPLICATE',
  })
  expect(labels(result)).toEqual(['send mail'])
})

test
  .skipIf(!canStartMariadb)
  .concurrent(
    'R48: the MySQL job of the guide survives a kill, and inserts twice when it is delivered twice',
    async () => {
      const server = await startMariadb()
      vi.stubEnv('MYSQL_URL', server.url)
      try {
        const result = await expectVerdicts('examples/drills/orders-mysql.drill.ts', {
          'kill after socket:2:MySQL insert into orders': 'one effect',
          'delivered twice before socket:2:MySQL insert into orders': 'DUPLICATE',
        })
        expect(result.trace.map(({ label, answer }) => [label, answer?.text, answer?.durable])).toEqual([
          ['MySQL select from orders', 'SELECT 0', false],
          ['MySQL insert into orders', 'INSERT 1', true],
        ])
        expect(findings(result)[0]?.sentence).toContain('create a unique index on `orders (ref)`')
      } finally {
        await server.stop()
      }
    },
  )

test.concurrent('R48: bytes pass over a Unix socket, TLS and STARTTLS, and a kill between them is found', async () => {
  const result = await expectVerdicts(handler('many-protocols'), { 'kill after socket:1:exchange': 'DUPLICATE' })
  const killed = result.windows.find(({ name }) => name === 'kill after socket:1:exchange')
  expect(killed?.run?.counts).toEqual({ unix: 2, tls: 1, own: 1, starttls: 1 })
  // One for each word, one for STARTTLS, and at least one for each of two handshakes that the drill does not make.
  expect(labels(result).length).toBeGreaterThanOrEqual(7)
})

test.concurrent('R48: an exchange that no further run has is no window, and raises no alarm', async () => {
  const result = await run(handler('pings'), ['kill after socket:1:exchange'])
  expect(labels(result)).toContain('exchange')
  expect(result.windows.map(({ name }) => name)).not.toContain('kill after socket:1:exchange')
  expect(result.passed).toBe(true)
})

test.concurrent('the renewal of a lease that no further run has is no window, and raises no alarm', async () => {
  const result = await run(handler('slow-at-first'), ['reset before'])
  expect(labels(result)).toEqual(expect.arrayContaining(['select effectively_once.job_renew', 'select job.held']))
  expect(result.windows.filter(({ status }) => status === 'not reached')).toEqual([])
  expect(result.passed).toBe(true)
})

test.concurrent('T15: no protocol reaches another machine, and the error of `start` shows what the handler printed', async () => {
  await expect(run(handler('guarded-protocols'), [])).rejects.toThrow(
    /did not start: Error: no server[\s\S]*The handler printed:(\n {2}the drill refuses a connection to .*){6}\n {2}0 connections$/,
  )
})

test.concurrent('T15: a handler that connects to a PostgreSQL of its own ends the drill', async () => {
  const env = { ...process.env, OWN_DATABASE: postgres.url }
  await expect(run(handler('own-database'), [], { env })).rejects.toThrow(
    'connects to PostgreSQL at an address of its own. Use `databaseUrl`',
  )
})
