/**
 * Redis command: its name without keys and values, and whether its reply means that data has changed. A command that is
 * not listed here counts as a write.
 *
 * @module
 */

import type { Answer } from './codec.ts'
import { isError, type Value } from './resp.ts'

const names = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/))

/** Handshakes and pings. Clients send them when they like, so a run could not meet them again. */
const HOUSEKEEPING = names(`AUTH CLIENT CLUSTER COMMAND CONFIG DISCARD ECHO HELLO INFO MULTI PING QUIT READONLY
  READWRITE RESET ROLE SCRIPT SELECT TIME UNWATCH WAIT WAITAOF WATCH`)
const BLOCKING = names('BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN')
const READS = names(`BITCOUNT BITPOS DBSIZE DUMP EVAL_RO EVALSHA_RO EXISTS EXPIRETIME FCALL_RO GEODIST GEOPOS GEOSEARCH
  GET GETBIT GETRANGE HEXISTS HGET HGETALL HKEYS HLEN HMGET HRANDFIELD HSCAN HSTRLEN HVALS KEYS LINDEX LLEN LPOS LRANGE
  MGET OBJECT PEXPIRETIME PFCOUNT PTTL PUBSUB RANDOMKEY SCAN SCARD SDIFF SINTER SISMEMBER SMEMBERS SMISMEMBER
  SRANDMEMBER SSCAN STRLEN SUNION TTL TYPE XINFO XLEN XPENDING XRANGE XREAD XREVRANGE ZCARD ZCOUNT ZMSCORE ZRANGE
  ZRANGEBYLEX ZRANGEBYSCORE ZRANK ZREVRANGE ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE`)
/** Writes that have changed nothing if they reply nil or 0. */
const CONDITIONAL = names(`DEL EXPIRE GETDEL HDEL HSETNX LMOVE LPOP LREM MSETNX PEXPIRE RPOP RPOPLPUSH SADD SET SETNX
  SPOP SREM UNLINK XACK XREADGROUP ZREM`)
/** A script can write and then fail. */
const SCRIPTS = names('EVAL EVALSHA FCALL')

export interface Command {
  /** In upper case. */
  readonly name: string
  readonly label: string
  /** `waits`: the server replies when it has data, or after a time-out. */
  readonly role: 'housekeeping' | 'waits' | 'step'
  readonly writes: boolean
  /** Whether nil or 0 means that it has changed nothing. */
  readonly conditional: boolean
}

export function commandOf(words: readonly string[]): Command {
  const name = (words[0] ?? '').toUpperCase()
  // The options of SET come after its key and its value.
  const options = name === 'SET' ? words.slice(3).map((word) => word.toUpperCase()) : []
  const waits = BLOCKING.has(name) || (/^XREAD(GROUP)?$/.test(name) && words.some((word) => /^block$/i.test(word)))
  return {
    name,
    // A client sends a script as EVALSHA or as EVAL, depending on what the server has seen before.
    label: [name.replace('EVALSHA', 'EVAL'), ...options.filter((word) => word === 'NX' || word === 'XX')].join(' '),
    role: HOUSEKEEPING.has(name) ? 'housekeeping' : waits ? 'waits' : 'step',
    writes: !READS.has(name) && !HOUSEKEEPING.has(name),
    conditional: CONDITIONAL.has(name) && !options.includes('GET'),
  }
}

/** The EXEC of these queued commands. It replies nil if a watched key has changed. */
export function execOf(queued: readonly Command[]): Command {
  const labels = [...new Set(queued.map(({ label }) => label))].join(', ')
  const writes = queued.some((command) => command.writes)
  return { name: 'EXEC', label: `EXEC (${labels})`, role: 'step', writes, conditional: true }
}

export function answerOf({ name, writes, conditional }: Command, reply: Value): Answer {
  const failed = isError(reply)
  const text = textOf(reply)
  const unchanged = failed ? !SCRIPTS.has(name) || text === 'NOSCRIPT' : conditional && ['nil', '0'].includes(text)
  return { text, failed, durable: writes && !unchanged, inTransaction: false }
}

/** Stored values stay out of the report. */
function textOf(reply: Value): string {
  if (reply.isNil) return 'nil'
  if (isError(reply)) return reply.text.split(' ', 1)[0] ?? ''
  if ('+:#'.includes(reply.type)) return reply.text
  return '*~%'.includes(reply.type) ? `a list of ${reply.items.length}` : 'a value'
}
