/**
 * Redis: commands and their replies, read off one connection.
 *
 * The steps of a pipeline are forwarded one at a time, so that a kill after one of them leaves the later ones undone. A
 * transaction is one step, its EXEC. A blocking command becomes a step only when it returns data.
 *
 * @module
 */

import type { Codec, Piece, Step } from './codec.ts'
import { commandFacts } from './facts.ts'
import { answerOf, type Command, commandOf, execOf } from './redis-command.ts'
import { commandBytes, isError, readCommand, readValue, type Value } from './resp.ts'

/** These commands are confirmed once for each channel, in the form of a published message. */
const SUBSCRIPTION = /^[ps]?(un)?subscribe$/i
const MESSAGE = /^[ps]?message$/
/** After these commands, replies no longer match commands one to one. */
const UNREADABLE = /^(MONITOR|P?SYNC|CLIENT REPLY)\b/i

export const isRedisCommand = (bytes: Buffer): boolean => /^\*\d+\r\n\$/.test(bytes.toString('latin1', 0, 16))

/**
 * @param other - Takes over when the connection cannot be read any more.
 * @param onCommand - Only for a server that the drill has started. It has no users, so each login is changed as well.
 */
export function redisCodec(other: Codec, onCommand?: (words: readonly string[]) => void): Codec {
  let toServer: Buffer = Buffer.alloc(0)
  let toClient: Buffer = Buffer.alloc(0)
  let readable = true
  let hasSubscribed = false
  let channels = 0
  /** The commands since MULTI. */
  let queued: Command[] | undefined
  /** One entry for each reply that the server still owes. */
  const owed: { readonly command?: Command; readonly step?: Step }[] = []

  function ask(words: readonly string[], bytes: Buffer): Piece {
    onCommand?.(words)
    let command = commandOf(words)
    if (words.length === 0) return { bytes }
    if (SUBSCRIPTION.test(command.name)) {
      hasSubscribed = true
      return { bytes }
    }
    if (command.name === 'EXEC') command = execOf(queued ?? [])
    if (['EXEC', 'DISCARD', 'RESET'].includes(command.name)) queued = undefined
    queued?.push(command)
    if (command.name === 'MULTI') queued ??= []
    if (queued !== undefined || command.role !== 'step') {
      owed.push(queued === undefined ? { command } : {})
      return { bytes: onCommand === undefined ? bytes : asDefaultUser(words, bytes) }
    }
    const step: Step = { kind: 'redis', label: command.label, facts: commandFacts(words) }
    owed.push({ command, step })
    return { bytes, asks: step, alone: true }
  }

  function isPush({ type, items }: Value): boolean {
    const word = items[0]?.text ?? ''
    const confirms = hasSubscribed && SUBSCRIPTION.test(word) && items[2]?.type === ':'
    if (confirms && type === '*') channels = Number(items[2]?.text)
    return type === '>' || confirms || (channels > 0 && MESSAGE.test(word))
  }

  function answer(reply: Value, bytes: Buffer): Piece {
    const { command, step } = (isPush(reply) ? undefined : owed.shift()) ?? {}
    if (command === undefined) return { bytes }
    if (step !== undefined) {
      step.answer = answerOf(command, reply)
      return { bytes, answers: step }
    }
    if (command.role !== 'waits' || !command.writes || reply.isNil || isError(reply)) return { bytes }
    const late: Step = { kind: 'redis', label: command.label, answer: { ...answerOf(command, reply), waited: true } }
    return { bytes, asks: late, answers: late }
  }

  return {
    *fromClient(bytes) {
      toServer = toServer.length === 0 ? bytes : Buffer.concat([toServer, bytes])
      while (readable) {
        const command = readCommand(toServer)
        if (command === undefined) return
        readable = !UNREADABLE.test(command.words.slice(0, 2).join(' '))
        if (!readable) break
        const part = toServer.subarray(0, command.end)
        toServer = toServer.subarray(command.end)
        yield ask(command.words, part)
      }
      const rest = toServer
      toServer = Buffer.alloc(0)
      yield* other.fromClient(rest)
    },
    *fromServer(bytes) {
      toClient = toClient.length === 0 ? bytes : Buffer.concat([toClient, bytes])
      while (readable) {
        const reply = readValue(toClient)
        if (reply === undefined) return
        const part = toClient.subarray(0, reply.end)
        toClient = toClient.subarray(reply.end)
        yield answer(reply, part)
      }
      const rest = toClient
      toClient = Buffer.alloc(0)
      if (rest.length > 0) yield* other.fromServer(rest)
    },
  }
}

/** The default user of a server without a password accepts any password. */
function asDefaultUser(words: readonly string[], bytes: Buffer): Buffer {
  const upper = words.map((word) => word.toUpperCase())
  if (upper[0] === 'AUTH') return commandBytes(['AUTH', 'default', 'any'])
  const login = upper[0] === 'HELLO' ? upper.indexOf('AUTH') : -1
  return login < 0 ? bytes : commandBytes(words.map((word, index) => (index === login + 1 ? 'default' : word)))
}
