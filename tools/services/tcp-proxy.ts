/**
 * TCP proxy: sits between a client and its database or broker and makes the network fail at a chosen byte.
 *
 * A fault is armed with a pattern in the client's bytes, so that a test reliably hits the window that it names, such as
 * the COMMIT. Each armed fault reports when it was hit. Nothing is decrypted: use it on connections without TLS.
 *
 * @module
 */

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { bounded } from '../../src/shared/waiting.ts'
import { reserveProxyPort } from './reserved-ports.ts'
import { TAIL_CHARS, type TcpLink, tcpLink } from './tcp-link.ts'

/** Bytes that the client must send: text (upper and lower case are equal) or a function that gets each packet. */
export type ClientBytes = string | ((packet: Buffer) => boolean)

/** A fault that waits for its bytes. */
export interface ArmedFault {
  /** Resolves when a connection meets the fault; for `swallow`, when an answer of the server was dropped. */
  readonly met: Promise<void>
  /** Connections that met the fault. */
  readonly count: number
  /** Removes the fault. Connections that met it do not recover. */
  disarm(): void
}

/** A fault that holds bytes back until `release`. */
export interface HeldBytes extends ArmedFault {
  /** Delivers the bytes that were held back, even if the client has left. */
  release(): void
}

export interface TcpProxy {
  readonly port: number
  /** Open connections. */
  readonly open: number
  /** Changes a connection string so that it leads through the proxy. */
  through(url: string): string
  /**
   * Removes every fault and accepts connections again after {@link TcpProxy.refuse}. Connections that met a fault do
   * not recover.
   */
  pass(): Promise<void>
  /**
   * Lets the bytes of the client through and drops all answers of the server after them. With `cut` (default true), the
   * client's connection is reset when the first answer was dropped; otherwise the client gets no answer.
   */
  swallow(after: ClientBytes, options?: { readonly cut?: boolean | undefined }): ArmedFault
  /**
   * Holds back the matching packet and everything the client sends after it, until `release()`. If the client leaves,
   * the server does not notice before that.
   */
  hold(from: ClientBytes): HeldBytes
  /** Resets the connection at the matching packet, before the server gets it, or with `deliver` just after. */
  cutAt(at: ClientBytes, options?: { readonly deliver?: boolean | undefined }): ArmedFault
  /** Resets every open connection on both sides. */
  cut(): void
  /** Stops all traffic on open connections. Neither side notices if the other one leaves. */
  silence(): void
  /** Refuses new connections until `pass()`. Open ones stay. */
  refuse(): void
  close(): Promise<void>
}

export interface TcpProxyOptions {
  readonly target: { readonly port: number; readonly host?: string | undefined }
}

/** Longest wait for connections to be gone when a proxy is closed, milliseconds. */
const CLOSE_BOUND_MS = 2_000

/** Starts a proxy on a free port of 127.0.0.1. */
export async function tcpProxy(options: TcpProxyOptions): Promise<TcpProxy> {
  const { port: targetPort, host = '127.0.0.1' } = options.target
  const links = new Set<TcpLink>()
  const rules = new Set<Rule>()
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const link = tcpLink(client, connect({ port: targetPort, host, allowHalfOpen: true }), (from, packet) => {
      for (const rule of rules) {
        if (!rule.matches(from.tail, packet)) continue
        rule.act(from, packet)
        return true
      }
      return false
    })
    links.add(link)
    void link.closed.then(() => links.delete(link))
  })
  const { port, release: releasePort } = await reserveProxyPort()
  const listen = async (): Promise<void> => {
    server.listen(port, '127.0.0.1')
    await once(server, 'listening')
  }
  await listen()

  const arm = (bytes: ClientBytes, act: (link: TcpLink, packet: Buffer, met: () => void) => void): ArmedFault => {
    const matches = matcher(bytes)
    let count = 0
    const { promise: met, resolve } = Promise.withResolvers<void>()
    const onMet = (): void => {
      count += 1
      resolve()
    }
    const rule: Rule = { matches, act: (link, packet) => act(link, packet, onMet) }
    rules.add(rule)
    return {
      met,
      get count() {
        return count
      },
      disarm: () => void rules.delete(rule),
    }
  }

  return {
    port,
    get open() {
      return links.size
    },
    through(url) {
      const redirected = new URL(url)
      redirected.hostname = '127.0.0.1'
      redirected.port = String(port)
      return redirected.href
    },
    async pass() {
      rules.clear()
      if (!server.listening) await listen()
    },
    swallow(after, { cut = true } = {}) {
      return arm(after, (link, packet, met) => {
        link.dropAnswers(() => {
          if (cut) link.resetClient()
          met()
        })
        link.deliver(packet)
      })
    },
    hold(from) {
      const holding = new Set<TcpLink>()
      const fault = arm(from, (link, packet, met) => {
        link.keepBack(packet)
        holding.add(link)
        met()
      })
      const release = (): void => {
        fault.disarm()
        for (const link of holding) link.letGo()
        holding.clear()
      }
      return Object.defineProperties({ release }, Object.getOwnPropertyDescriptors(fault)) as HeldBytes
    },
    cutAt(at, { deliver = false } = {}) {
      return arm(at, (link, packet, met) => {
        if (deliver) {
          // A reset towards the server could overtake the packet, so that side is closed cleanly.
          link.deliver(packet, () => {
            link.resetClient()
            met()
          })
        } else {
          link.reset()
          met()
        }
      })
    },
    cut() {
      for (const link of links) link.reset()
    },
    silence() {
      for (const link of links) link.silence()
    },
    refuse() {
      // Open connections keep close() waiting; listening ends at once.
      if (server.listening) server.close()
    },
    async close() {
      rules.clear()
      if (server.listening) server.close()
      releasePort()
      for (const link of links) link.reset()
      await Promise.all([...links].map((link) => bounded(link.closed, CLOSE_BOUND_MS)))
    },
  }
}

interface Rule {
  matches(tail: string, packet: Buffer): boolean
  act(link: TcpLink, packet: Buffer): void
}

function matcher(bytes: ClientBytes): Rule['matches'] {
  if (typeof bytes === 'function') return (_tail, packet) => bytes(packet)
  if (bytes === '' || bytes.length > TAIL_CHARS) {
    throw new TypeError(`the text to wait for takes 1 to ${TAIL_CHARS} characters`)
  }
  const text = bytes.toLowerCase()
  // At least one byte of the match must be in the new packet.
  const before = text.length - 1
  return (tail, packet) =>
    (tail.slice(Math.max(0, tail.length - before)) + packet.toString('latin1').toLowerCase()).includes(text)
}
