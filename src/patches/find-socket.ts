/**
 * postgres.js hides its sockets. To find one, a method of `net.Socket` is replaced, for one tick at most.
 *
 * @module
 */

import { Socket } from 'node:net'
import { microtask } from '../shared/fake-timer-safe-waits.ts'
import { memberOf } from '../shared/unknown-values.ts'

/** The last socket whose method `act` has called. */
export function socketOf(name: 'end' | '_write' | 'ref', act: () => unknown): Socket | undefined {
  let used: Socket | undefined
  const restore = observe(name, (socket) => (used = socket))
  try {
    act()
  } finally {
    restore()
  }
  return used
}

let stopWaiting = () => {}

/** Reports the next socket that connects to one of these ports, if it does so in this tick. */
export function atNextConnect(ports: readonly number[], found: (socket: Socket) => void): void {
  stopWaiting()
  const restore = observe('connect', (socket, args) => {
    stopWaiting()
    const target = args.flat()[0]
    if (ports.includes(Number(memberOf(target, 'port') ?? target))) found(socket)
  })
  stopWaiting = () => {
    restore()
    stopWaiting = () => {}
  }
  microtask(() => stopWaiting())
}

/** Returns the function that restores the method. */
function observe(name: keyof Socket, called: (socket: Socket, args: unknown[]) => void): () => void {
  const method = Reflect.get(Socket.prototype, name) as (...args: unknown[]) => unknown
  Reflect.set(Socket.prototype, name, function (this: Socket, ...args: unknown[]) {
    called(this, args)
    return method.apply(this, args)
  })
  return () => void Reflect.set(Socket.prototype, name, method)
}
