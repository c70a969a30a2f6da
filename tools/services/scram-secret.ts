/**
 * SCRAM secret: a password as PostgreSQL stores it (RFC 5803). `initdb` stores a password of this form unchanged.
 *
 * By default each new connection hashes the password 4,096 times, which protects a password that can be guessed. A private
 * server has a random one, so one round is enough.
 *
 * @module
 */

import { createHash, createHmac, pbkdf2Sync, randomBytes } from 'node:crypto'

const ROUNDS = 1

/** @param password - Random, ASCII only. */
export function scramSecret(password: string): string {
  const salt = randomBytes(16)
  const salted = pbkdf2Sync(password, salt, ROUNDS, 32, 'sha256')
  const key = (name: string): Buffer => createHmac('sha256', salted).update(name).digest()
  const stored = createHash('sha256').update(key('Client Key')).digest('base64')
  return `SCRAM-SHA-256$${ROUNDS}:${salt.toString('base64')}$${stored}:${key('Server Key').toString('base64')}`
}
