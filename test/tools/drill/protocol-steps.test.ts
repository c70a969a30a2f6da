/** The steps of Redis and of unknown protocols, and the windows at them. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { checkedDrill } from '../../../tools/drill/file/validate.ts'
import { openRedisServers } from '../../../tools/drill/resources/redis.ts'
import { locksAmong } from '../../../tools/drill/resources/redis-locks.ts'
import type { Boundary } from '../../../tools/drill/run/boundary.ts'
import { windowsOf } from '../../../tools/drill/run/find-windows.ts'
import { exchangesCodec } from '../../../tools/drill/wire/exchanges.ts'
import { protocolOf } from '../../../tools/drill/wire/protocols.ts'
import { redisCodec } from '../../../tools/drill/wire/redis.ts'
import { commandBytes } from '../../../tools/drill/wire/resp.ts'
import { findRedis } from '../../../tools/services/redis.ts'

/** Sends each command and its reply byte by byte. Returns the steps; `!` marks a durable one. */
function redisSteps(...talk: readonly (readonly [command: string, reply: string])[]): readonly string[] {
  const codec = redisCodec(exchangesCodec(() => {}))
  return talk.flatMap(([command, reply]) => {
    const sent = commandBytes(command.split(' '))
    const asked = [...sent].flatMap((byte) => [...codec.fromClient(Buffer.of(byte))])
    const answered = [...Buffer.from(reply)].flatMap((byte) => [...codec.fromServer(Buffer.of(byte))])
    expect(Buffer.concat([...asked, ...answered].map(({ bytes }) => bytes)).toString()).toBe(
      `${sent.toString()}${reply}`,
    )
    return answered.flatMap(({ answers: step }) =>
      step === undefined ? [] : [`${step.label} -> ${step.answer?.text}${step.answer?.durable === true ? '!' : ''}`],
    )
  })
}

test('R48: Redis handshakes and pings are no steps, and only a write that has happened is durable', () => {
  expect(
    redisSteps(
      ['hello 3', '%1\r\n$5\r\nproto\r\n:3\r\n'],
      ['PING', '+PONG\r\n'],
      ['set nx xx EX 300 nx', '+OK\r\n'],
      ['SET key secret NX', '_\r\n'],
      ['SET key secret NX GET', '$-1\r\n'],
      ['GET key', '|1\r\n+ttl\r\n:1\r\n$8\r\nsec\r\nret\r\n'],
      ['DECR key', ':0\r\n'],
      ['DEL key', ':0\r\n'],
    ),
  ).toEqual(['SET NX -> OK!', 'SET NX -> nil', 'SET NX -> nil!', 'GET -> a value', 'DECR -> 0!', 'DEL -> 0'])
})

test('R48: a Redis transaction is one step, and a script has one name with and without its hash', () => {
  expect(
    redisSteps(
      ['MULTI', '+OK\r\n'],
      ['SET a 1', '+QUEUED\r\n'],
      ['INCR b', '+QUEUED\r\n'],
      ['EXEC', '*2\r\n+OK\r\n:1\r\n'],
      ['MULTI', '+OK\r\n'],
      ['INCR b', '+QUEUED\r\n'],
      ['EXEC', '*-1\r\n'],
      ['EVALSHA abc 0', '-NOSCRIPT No matching script\r\n'],
      ['EVAL return 0', '$-1\r\n'],
    ),
  ).toEqual(['EXEC (SET, INCR) -> a list of 2!', 'EXEC (INCR) -> nil', 'EVAL -> NOSCRIPT', 'EVAL -> nil!'])
})

test('R48: published messages answer no Redis command, and a blocking command is a step only with data', () => {
  const list = (...words: string[]): string => commandBytes(words).toString()
  const confirmed = (word: string, count: number): string =>
    `*3\r\n$${word.length}\r\n${word}\r\n$1\r\na\r\n:${count}\r\n`
  expect(
    redisSteps(
      ['SUBSCRIBE a', confirmed('subscribe', 1)],
      ['PING', `${list('message', 'a', 'x')}${list('pong', '')}`],
      ['UNSUBSCRIBE', confirmed('unsubscribe', 0)],
      ['LRANGE list 0 -1', list('message', 'a', 'x')],
      ['INCR b', '>2\r\n+invalidate\r\n_\r\n:1\r\n'],
      ['BRPOP list 1', '*-1\r\n'],
      ['BRPOP list 1', list('list', 'x')],
    ),
  ).toEqual(['LRANGE -> a list of 3', 'INCR -> 1!', 'BRPOP -> a list of 2!'])
})

test('R48: a key in Redis is a lock only if finished work deletes it or lets it live longer', () => {
  const inDatabase = (keys: Record<string, number>) =>
    new Map(Object.entries(keys).map(([key, ms]) => [`0 ${key}`, ms]))
  const now = { released: 298_000, extended: 28_000, mark: 298_000, forever: Infinity, forHours: 3_600_000 }
  const finished = { extended: 86_400_000, mark: 299_990 }
  const locks = locksAmong(
    inDatabase({ ...now, 'code:random': 60_000 }),
    { lifetimes: inDatabase(finished), words: new Set(Object.keys(now)) },
    2_100,
  )
  expect(locks).toEqual(['0 released', '0 extended'])
})

test('T15: a line of words or TLS counts as Redis only at a port that is named as one', () => {
  const protocols = (atRedisPort: boolean) =>
    ['FLUSHALL\r\n', '\x16\x03\x01'].map((text) => protocolOf(Buffer.from(text), 'client', atRedisPort))
  expect(protocols(true)).toEqual(['redis', 'rediss'])
  expect(protocols(false)).toEqual(['unknown', 'unknown'])
})

const drill = checkedDrill({ default: { start() {}, effects: 'select 1' } }, 'a.ts')

test('R48: without an installed Redis the drill says what to install, at once or when the handler connects', async () => {
  const none = async (): Promise<undefined> => undefined
  await expect(openRedisServers({ ...drill, redis: true }, '', none)).rejects.toThrow(
    'Install redis-server or valkey-server',
  )
  const redis = await (await openRedisServers(drill, '', none)).open()
  await expect(redis.address()).rejects.toThrow('Install redis-server or valkey-server')
})

test('R48: valkey-server counts as an installed Redis', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-path-'))
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    await rm(folder, { recursive: true })
  })
  await writeFile(join(folder, 'valkey-server'), '', { mode: 0o755 })
  vi.stubEnv('PATH', folder)
  expect(await findRedis()).toBe(join(folder, 'valkey-server'))
})

const answer = { text: 'SELECT 1', failed: false, durable: false, inTransaction: false }
const select = (nth: number, unreadBefore: number): Boundary => ({
  kind: 'sql',
  label: 'select from orders',
  nth,
  position: nth,
  toldBefore: 0,
  unreadBefore,
  answer,
})
const killsToRun = (trace: readonly Boundary[]): readonly string[] =>
  windowsOf(drill, trace)
    .filter(({ window, equalTo }) => window.fault === 'kill' && equalTo === undefined)
    .map(({ name }) => name)

test('R48: two kills with bytes of an unknown protocol between them are not equal', () => {
  expect(killsToRun([select(1, 3), select(2, 3)])).toEqual(['kill before sql:1:select from orders'])
  expect(killsToRun([select(1, 3), select(2, 4)])).toEqual([
    'kill before sql:1:select from orders',
    'kill before sql:2:select from orders',
  ])
})

test('R48: no window takes its verdict from an exchange, which may be a ping that does not come again', () => {
  const exchange: Boundary = { ...select(1, 0), kind: 'socket', label: 'exchange', unreadAfter: 2 }
  expect(killsToRun([exchange, select(1, 2)])).toContain('kill before sql:1:select from orders')
})
