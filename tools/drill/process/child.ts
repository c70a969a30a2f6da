/**
 * Child: the process in which the handler runs. It loads the drill file, waits until a run takes it, and starts the
 * handler. All faults come from outside.
 *
 * @module
 */

import { once } from 'node:events'
import { createServer, type RequestListener, Server } from 'node:http'
import { type AddressInfo, Server as NetServer } from 'node:net'
import { connectionChecks } from '../../../src/shared/connection-checks.ts'
import { isError } from '../../../src/shared/unknown-values.ts'
import { exported } from '../file/exported.ts'
import type { DrillFile } from '../file/format.ts'
import { onExit } from './exit-cause.ts'
import { useLoadCache } from './load-cache.ts'
import { redirectOutgoing } from './outgoing.ts'
import type { FromProcess, ProcessArguments, ToProcess } from './protocol.ts'

const given = JSON.parse(process.argv[2] ?? '{}') as ProcessArguments
const report = (message: FromProcess): void => {
  // Without a callback, a write to a drill that has just ended would be an uncaught error.
  if (process.connected) process.send?.(message, () => {})
}
// Exit with the drill, which may already have ended while this file was loading.
process.on('disconnect', () => process.exit(0))
if (!process.connected) process.exit(0)
onExit((cause) => report({ kind: 'exiting', cause }))
redirectOutgoing(given, report)
listenAnywhere()
connectionChecks.isOn = false

let file: DrillFile | undefined
let job: ((job: unknown) => unknown) | undefined

process.on('message', (message: ToProcess) => {
  if (message.kind === 'start') void start(message)
  else if (message.kind === 'ping') setImmediate(report, { kind: 'pong' })
  else void call(message.call, message.job)
})
const loaded = useLoadCache(given.folder)
try {
  file = exported(await import(given.module))
  loaded()
  report({ kind: 'loaded' })
} catch (error) {
  report({ kind: 'failed', message: stackOf(error) })
}

async function start({ world, serves }: Extract<ToProcess, { kind: 'start' }>): Promise<void> {
  try {
    if (world.providerUrl !== '') process.env['PROVIDER_URL'] = world.providerUrl
    const started = await file?.start(world)
    if (serves) {
      const server = await listening(started as RequestListener | Server | undefined)
      report({ kind: 'started', port: (server.address() as AddressInfo).port })
    } else {
      if (typeof started === 'function') job = started as (job: unknown) => unknown
      report({ kind: 'started' })
    }
  } catch (error) {
    report({ kind: 'failed', message: stackOf(error) })
  }
}

/** Many processes of a handler run at once, so a fixed port would be taken. The real port is reported to the drill. */
function listenAnywhere(): void {
  const original = Reflect.get(NetServer.prototype, 'listen') as (...args: unknown[]) => NetServer
  Reflect.set(NetServer.prototype, 'listen', function listenOnFreePort(this: NetServer, ...args: unknown[]) {
    const [first, ...others] = args
    if (typeof first === 'object' && first !== null && 'port' in first) {
      return original.call(this, { ...first, port: 0 }, ...others)
    }
    // Anything else is the path of a socket, or no port at all.
    return /^\d+$/.test(String(first)) ? original.call(this, 0, ...others) : original.apply(this, args)
  })
}

async function listening(started: RequestListener | Server | undefined): Promise<Server> {
  const isServer = (value: unknown): value is Server =>
    value instanceof Server ||
    (typeof value === 'object' && value !== null && 'listening' in value && 'address' in value)
  if (!isServer(started) && typeof started !== 'function') {
    throw new TypeError(
      '`start` must return a request listener (such as an Express app) or a server, because the drill sends requests',
    )
  }
  const server = isServer(started) ? started : createServer(started)
  if (server.listening) return server
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return server
}

async function call(number: number, argument: unknown): Promise<void> {
  try {
    if (job === undefined) throw new TypeError('`start` must return the function that does the job')
    await job(argument)
    report({ kind: 'done', call: number })
  } catch (error) {
    report({ kind: 'done', call: number, error: stackOf(error) })
  }
}

function stackOf(error: unknown): string {
  if (!isError(error)) return String(error)
  const { cause, message, stack = message } = error
  // A failed fetch has its reason only in the cause.
  const why = isError(cause) && cause.message !== '' ? ` (${cause.message})` : ''
  return stack.replace(/\n|$/, (end) => `${why}${end}`)
}
