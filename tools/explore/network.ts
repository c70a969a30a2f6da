/**
 * Network: leads the application's connections to the provider through a proxy, and lets no others out.
 *
 * Every client of Node.js connects through `Socket.prototype.connect`, so it sees `fetch`, `node:http` and their SDKs,
 * whenever they were imported. Each request has its own connection.
 *
 * @module
 */

import { once } from 'node:events'
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request, type ServerResponse } from 'node:http'
import { type AddressInfo, Server, Socket } from 'node:net'
import { isInApplication } from './clock.ts'
import { here, NOWHERE, type Place } from './place.ts'
import { type Restore, replace } from './replace.ts'

export interface Answer {
  readonly status: number
  readonly headers: OutgoingHttpHeaders
  readonly body: Buffer
}

/** A request that the proxy has read, and holds. */
export interface Call {
  readonly method: string
  /** Without the query. */
  readonly path: string
  readonly key: string | undefined
  /** The application sends a webhook, as `signedPost` does. */
  readonly isWebhook: boolean
  readonly body: string
  readonly place: Place
  /** Sends it to the provider. Undefined: the provider has not answered. */
  readonly forward: () => Promise<Answer | undefined>
  /** Undefined resets the connection. */
  end(answer: Answer | undefined): void
  /** Sends the first half of the body, and leaves the response open. */
  begin(answer: Answer): void
}

export interface NetworkHost {
  /** Whether a provider or the explorer runs, and not the application. */
  isOutside(): boolean
  providers(): readonly { readonly url: string }[]
  called(call: Call): void
  refused(address: string): void
}

interface Target {
  readonly host?: string | undefined
  readonly port?: number | string | undefined
  readonly path?: string | null | undefined
}

const UNTIL_CLOSE = Number.POSITIVE_INFINITY
const PROVIDER_SILENCE_MS = 10_000
const HOP_BY_HOP = ['connection', 'keep-alive', 'transfer-encoding', 'expect']

export class Network {
  readonly #proxy = createServer((incoming, response) => void this.#read(incoming, response).catch(() => {}))
  #host: NetworkHost | undefined
  /** The application's sockets, with the provider that each leads to. */
  readonly #sockets = new Map<Socket, Target | undefined>()
  /** With the count of bytes after which a socket has got all that is sent. Most get everything with their close. */
  readonly #inTransit = new Map<Socket, number>()
  /** Servers that the application has started, to which an outside event may send a request. */
  readonly #servers = new Set<Server>()
  /** Of the last request. */
  place: Place = NOWHERE
  /** After an abort, `fetch` opens a connection for which it has no request yet. */
  hasAborted = false

  static async start(): Promise<Network> {
    const network = new Network()
    network.#proxy.requestTimeout = 0
    await once(network.#proxy.listen(0, '127.0.0.1'), 'listening')
    // At its first use, `fetch` sets a timer that serves the whole process. That must be a real one.
    await fetch(`http://127.0.0.1:${network.#port}`).catch(() => {})
    return network
  }

  /** Whether a request is on its way to the proxy, or a response to the application. */
  get isBusy(): boolean {
    return this.#inTransit.entries().some(([socket, bytes]) => socket.bytesRead < bytes)
  }

  /** Whether a client has connected to a provider and sent nothing, as one does that waits for a greeting. */
  get hasSilentClient(): boolean {
    return this.#inTransit.keys().some((socket) => socket.bytesWritten === 0)
  }

  get #port(): number {
    return (this.#proxy.address() as AddressInfo).port
  }

  install(host: NetworkHost): Restore[] {
    this.#host = host
    this.place = NOWHERE
    this.hasAborted = false
    const [connect, write] = [Reflect.get(Socket.prototype, 'connect'), Reflect.get(Socket.prototype, 'write')]
    const listen = Reflect.get(Server.prototype, 'listen')
    const routed = (socket: Socket, target: Target) => this.#routed(socket, target, host)
    const [sockets, inTransit] = [this.#sockets, this.#inTransit]
    const adopt = (server: Server, target: Target) => this.#adopt(server, target)
    const realFetch = fetch
    return [
      // It connects later, without the caller's stack.
      replace(globalThis, 'fetch', (...given: Parameters<typeof fetch>) => {
        if (!host.isOutside()) this.place = here()
        return realFetch(...given)
      }),
      replace(Socket.prototype, 'connect', function (this: Socket, ...given: unknown[]) {
        if (host.isOutside()) return Reflect.apply(connect, this, given)
        // `net.connect` passes its arguments as one array.
        const all = given.flat()
        const target = routed(this, targetOf(all))
        if (target === undefined) return Object.assign(this, { connecting: true })
        return Reflect.apply(connect, this, [target, all.find((one) => typeof one === 'function')])
      }),
      // A connection that is older than the run, such as one that `fetch` has kept alive. Pipes have no port.
      replace(Socket.prototype, 'write', function (this: Socket, ...given: unknown[]) {
        if (sockets.get(this) !== undefined && this.bytesWritten === 0) inTransit.set(this, UNTIL_CLOSE)
        const isForeign = isInApplication() && !sockets.has(this) && this.remotePort !== undefined
        if (!isForeign) return Reflect.apply(write, this, given)
        sockets.set(this, undefined)
        host.refused(`${this.remoteAddress}:${this.remotePort}`)
        // The rest of the request follows before the run has ended.
        return Object.assign(this, { write: () => true }).write()
      }),
      replace(Server.prototype, 'listen', function (this: Server, ...given: unknown[]) {
        if (!host.isOutside()) adopt(this, targetOf(given))
        return Reflect.apply(listen, this, given)
      }),
    ]
  }

  /** Closes the application's sockets and servers. Its code hears nothing of that, or a crashed process would go on. */
  cut(): void {
    for (const socket of this.#sockets.keys()) {
      if (socket.destroyed) continue
      socket.emit('agentRemove')
      socket.removeAllListeners().on('error', () => {})
      socket.destroy()
    }
    for (const server of this.#servers) server.close()
    for (const set of [this.#sockets, this.#inTransit, this.#servers]) set.clear()
  }

  async stop(): Promise<void> {
    this.#proxy.close().closeAllConnections()
    await once(this.#proxy, 'close')
  }

  #adopt(server: Server, target: Target | null): void {
    // A request that comes twice may start its server on the same port again.
    for (const earlier of this.#servers)
      if ((earlier.address() as AddressInfo | null)?.port === Number(target?.port)) earlier.close()
    this.#servers.add(server)
    server.on('connection', (socket) => this.#sockets.set(socket, undefined))
    // `fetch` would keep a cut connection, and use it for a later server on the same port.
    server.prependListener('request', (_request, response: ServerResponse) => response.setHeader('connection', 'close'))
  }

  /** @returns where the socket may connect. */
  #routed(socket: Socket, target: Target, host: NetworkHost): Target | undefined {
    const address = addressOf(target)
    const [place, ofFetch] = [here(), this.place]
    this.place = () => place() ?? ofFetch()
    const isProvider = host.providers().some(({ url }) => {
      const { hostname, port } = new URL(url)
      return address === addressOf({ host: hostname, port: port || 80 })
    })
    this.#sockets.set(socket, isProvider ? target : undefined)
    if (isProvider) {
      this.#inTransit.set(socket, UNTIL_CLOSE)
      socket.once('close', () => this.#inTransit.delete(socket))
      socket.prependOnceListener(
        'connect',
        () => this.hasAborted && socket.bytesWritten === 0 && this.#inTransit.delete(socket),
      )
      return { host: '127.0.0.1', port: this.#port }
    }
    const ports = [...this.#servers].map((server) => (server.address() as AddressInfo | null)?.port)
    if (ports.some((port) => address === addressOf({ port }))) return target
    host.refused(address)
    return undefined
  }

  async #read(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { remotePort } = incoming.socket
    const body = Buffer.concat(await incoming.toArray())
    const [socket, target] =
      [...this.#sockets].find(([one, its]) => its !== undefined && !one.destroyed && one.localPort === remotePort) ?? []
    if (socket === undefined || target === undefined) return void response.destroy()
    this.#inTransit.delete(socket)
    const { method = 'GET', url = '/', headers } = incoming
    this.#host?.called({
      method,
      path: url.replace(/\?.*/s, ''),
      key: headers['idempotency-key']?.toString(),
      isWebhook: headers['webhook-id'] !== undefined,
      body: body.toString('latin1'),
      place: this.place,
      forward: () => send(target, incoming, body).catch(() => undefined),
      end: (answer) => {
        if (!socket.destroyed) this.#inTransit.set(socket, UNTIL_CLOSE)
        if (answer === undefined) response.destroy()
        else response.writeHead(answer.status, closing(answer.headers, answer.body)).end(answer.body)
      },
      begin: ({ status, headers: own, body: all }) => {
        response.writeHead(status, closing(own, all)).flushHeaders()
        const half = all.subarray(0, all.length >> 1)
        if (!socket.destroyed) this.#inTransit.set(socket, incoming.socket.bytesWritten + half.length)
        response.write(half)
      },
    })
  }
}

async function send({ host, port }: Target, { method, url, headers }: IncomingMessage, body: Buffer): Promise<Answer> {
  const sent = request({ host, port, method, path: url, headers: closing(headers, body), agent: false })
  sent.setTimeout(PROVIDER_SILENCE_MS, () => sent.destroy()).on('error', () => {})
  const [answer] = (await once(sent.end(body), 'response')) as [IncomingMessage]
  return { status: answer.statusCode ?? 0, headers: answer.headers, body: Buffer.concat(await answer.toArray()) }
}

function closing(headers: OutgoingHttpHeaders, body: Buffer): OutgoingHttpHeaders {
  const kept = Object.entries(headers).filter(([name]) => !HOP_BY_HOP.includes(name))
  return { ...Object.fromEntries(kept), connection: 'close', ...(body.length > 0 && { 'content-length': body.length }) }
}

/** Reads the arguments of `connect`: options, a path, or a port and a host. */
function targetOf([first, host]: readonly unknown[]): Target {
  if (typeof first === 'object') return first as Target
  if (typeof first === 'string' && Number.isNaN(Number(first))) return { path: first }
  return { port: Number(first), host: typeof host === 'string' ? host : undefined }
}

function addressOf({ host = 'localhost', port, path }: Target): string {
  return path || `${/^(localhost|\[?::1]?)$/.test(host) ? '127.0.0.1' : host}:${port}`
}
