/**
 * Protocols: recognises the protocol of a connection by its first packet. It never waits for a second one, because the
 * client of an unknown protocol may already be waiting for its answer.
 *
 * @module
 */

import type { Codec } from './codec.ts'
import { httpCodec, isHttpRequest } from './http.ts'
import { isMysqlGreeting, mysqlCodec } from './mysql.ts'
import { isRedisCommand, redisCodec } from './redis.ts'
import { isSmtpGreeting, smtpCodec } from './smtp.ts'

export type Protocol = 'http' | 'redis' | 'rediss' | 'smtp' | 'mysql' | 'postgres' | 'amqp' | 'unknown'

/** The start-up message of protocol 3, and the requests for TLS and GSSAPI. */
const POSTGRES = /^(0003000.|04d2162f|04d21630)$/

const TLS_HANDSHAKE = 0x16

/** @param atRedisPort - A command as a line of words, or an encrypted one, is recognised only by its destination. */
export function protocolOf(first: Buffer, speaker: 'client' | 'server', atRedisPort: boolean): Protocol {
  if (speaker === 'server') return isSmtpGreeting(first) ? 'smtp' : isMysqlGreeting(first) ? 'mysql' : 'unknown'
  if (isHttpRequest(first)) return 'http'
  if (isRedisCommand(first)) return 'redis'
  if (atRedisPort) return first[0] === TLS_HANDSHAKE ? 'rediss' : 'redis'
  // AMQP 0-9-1. Version 1.0 is another protocol.
  if (first.toString('latin1', 0, 8) === 'AMQP\0\0\x09\x01') return 'amqp'
  const isPostgres = POSTGRES.test(first.toString('hex', 4, 8)) && first.readUInt32BE(0) === first.length
  // The Metadata request of Kafka starts with the same numbers, but does not name a user.
  return isPostgres && (first.length === 8 || first.includes('user\0')) ? 'postgres' : 'unknown'
}

/** The codec for a server that the drill has not started. @param unknown - For bytes that cannot be read. */
export function codecOf(protocol: Protocol, unknown: Codec): Codec {
  if (protocol === 'http') return httpCodec(unknown)
  if (protocol === 'redis') return redisCodec(unknown)
  if (protocol === 'smtp') return smtpCodec(unknown)
  return protocol === 'mysql' ? mysqlCodec(unknown) : unknown
}
