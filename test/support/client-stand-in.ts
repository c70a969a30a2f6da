/** A service on 127.0.0.1 for one job of a real client (scripts/clients). It speaks HTTP or SMTP, and counts what has taken effect. */
import { createServer as httpServer } from 'node:http'
import { type AddressInfo, type Server, type Socket, createServer as tcpServer } from 'node:net'

/** A response that says no. In SMTP they are a 550 and a 451 to the recipient, a 535 to the login, and a 421 as the greeting. */
export type Failure = 'refusal' | '401' | '429' | '500'
/** The others take effect, and then cut the connection: `cut` in the body of the 200. `lost-then-down` also closes the port. */
export type Fault = Failure | 'cut' | 'lost' | 'lost-then-down'

export interface Reply {
  readonly status: number
  readonly headers?: Record<string, string>
  /** A text is sent as server-sent events. */
  readonly body: unknown
}

export interface Connection {
  readonly url: URL
  /** Leaves the client's own retries at their default. */
  readonly retries: boolean
}

export type Mail = Readonly<Record<'from' | 'to' | 'subject' | 'text', string>>

export type Call = (
  request: Mail,
  context: { readonly idempotencyKey: string; readonly signal: AbortSignal },
) => unknown

export interface Client {
  /** The client has a place for a key, and its service drops a repeat. */
  readonly takesKeys: boolean
  /** The service's response, as its documentation or the client's source shows it. */
  readonly reply: ((failure: Failure | undefined) => Reply) | 'smtp'
  /** A part of the result that a job gets after a success. */
  readonly result?: unknown
  /** For a client whose errors the profile cannot read. */
  readonly classify?: (error: unknown) => 'refused' | 'transient' | undefined
  /** The error of a refused connection is the same as that of a lost response. */
  readonly hidesCause?: true
  /** A 200 whose body breaks off is a success without data. */
  readonly ignoresCut?: true
  /** The client waits for the rest of such a body until `timeoutMs`. */
  readonly hangsOnCut?: true
  readonly connect: (connection: Connection) => Call
}

export interface StandIn {
  /** Listens on a free port, unless it already does. */
  readonly open: () => Promise<URL>
  readonly effects: () => number
  readonly close: () => void
}

/** @param faultNow - Asked for each request. */
export function standIn(client: Client, faultNow: () => Fault | undefined): StandIn {
  const keys = new Set<unknown>()
  const sockets = new Set<Socket>()
  /** Returns whether the response is sent. */
  const apply = (key: unknown, fault: Fault | undefined): boolean => {
    keys.add((client.takesKeys && key) || Symbol())
    if (fault === 'lost-then-down') server.close()
    return fault === undefined
  }
  const { reply } = client
  const server = reply === 'smtp' ? smtp(faultNow, apply) : http(reply, faultNow, apply)
  server.on('connection', (socket: Socket) => sockets.add(socket.on('error', () => {})))
  return {
    async open() {
      if (!server.listening) await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    },
    effects: () => keys.size,
    close() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

type Apply = (key: unknown, fault: Fault | undefined) => boolean

function http(reply: Exclude<Client['reply'], 'smtp'>, faultNow: () => Fault | undefined, apply: Apply): Server {
  return httpServer((request, response) =>
    request.resume().on('end', () => {
      const fault = faultNow()
      const failure = fault === 'cut' || fault === 'lost' || fault === 'lost-then-down' ? undefined : fault
      if (failure === undefined && !apply(request.headers['idempotency-key'], fault)) {
        if (fault !== 'cut') return void response.destroy()
        response.writeHead(200, { 'content-type': 'application/json', 'content-length': 100 })
        return void response.write('{"id":', () => response.destroy())
      }
      const { status, headers, body } = reply(failure)
      const type = typeof body === 'string' ? 'text/event-stream' : 'application/json'
      response.writeHead(status, { 'content-type': type, connection: 'close', ...headers })
      response.end(typeof body === 'string' ? body : JSON.stringify(body))
    }),
  )
}

const SMTP_FAILURES: Partial<Record<Fault, readonly [command: string, reply: string]>> = {
  refusal: ['RCPT', '550 5.1.1 No such user'],
  429: ['RCPT', '451 4.7.1 Try again later'],
  401: ['AUTH', '535 5.7.8 Bad credentials'],
}
const SMTP_REPLIES: Record<string, string> = {
  EHLO: '250-stand-in\r\n250 AUTH PLAIN',
  AUTH: '235 Accepted',
  DATA: '354 Go on',
}

function smtp(faultNow: () => Fault | undefined, apply: Apply): Server {
  return tcpServer((socket) => {
    const fault = faultNow()
    if (fault === '500') return void socket.end('421 4.3.2 Service not available\r\n')
    const [failing, failure] = (fault && SMTP_FAILURES[fault]) ?? []
    const say = (reply: string) => socket.write(`${reply}\r\n`)
    let isContent = false
    let rest = ''
    socket.setEncoding('utf8').on('data', (chunk: string) => {
      const lines = (rest + chunk).split('\r\n')
      rest = lines.pop() ?? ''
      for (const line of lines) {
        if (isContent && line !== '.') continue
        const command = line.slice(0, 4)
        if (isContent && !apply(undefined, fault)) return void socket.destroy()
        isContent = command === 'DATA'
        say((command === failing ? failure : SMTP_REPLIES[command]) ?? '250 OK')
      }
    })
    say('220 stand-in ESMTP')
  })
}
