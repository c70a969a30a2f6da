/** A proxy before PostgreSQL that reads the protocol, so its counts do not depend on the machine. */
import { once as event } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { PassThrough, type Readable } from 'node:stream'

export interface Counted {
  /** Requests that began while no earlier one of their connection was unanswered. */
  roundTrips: number
  /** How often the server reported no transaction while a further request was on its way. */
  behindIdle: number
}

export interface CountingProxy {
  readonly url: string
  count(act: () => Promise<unknown>): Promise<Counted>
  /** The round trips that have reached the server since the start or the last `count`. */
  roundTrips(): number
  close(): void
}

/** @param delayMs - Added to each round trip. */
export async function roundTripProxy(target: string, delayMs = 0): Promise<CountingProxy> {
  const url = new URL(target)
  const port = Number(url.port)
  let counted: Counted = { roundTrips: 0, behindIdle: 0 }
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: '127.0.0.1', port, noDelay: true })
    let unanswered = 1
    const asked = (type: string) => {
      if (type !== 'Q' && type !== 'S') return
      if (unanswered === 0) counted.roundTrips += 1
      unanswered += 1
    }
    const answered = (type: string, body: Buffer) => {
      if (type !== 'Z') return
      unanswered -= 1
      if (unanswered > 0 && String(body) === 'I') counted.behindIdle += 1
    }
    const requests = delayMs === 0 ? client : delayed(client, delayMs)
    // The first message of a client has no type.
    requests.on('data', messageReader(asked, ' '))
    client.on('error', () => server.destroy())
    server.on('data', messageReader(answered)).on('error', () => client.destroy())
    requests.pipe(server).pipe(client)
  })
  await event(proxy.listen(0, '127.0.0.1'), 'listening')
  url.port = String((proxy.address() as AddressInfo).port)
  return {
    url: url.href,
    roundTrips: () => counted.roundTrips,
    close: () => void proxy.close(),
    async count(act) {
      counted = { roundTrips: 0, behindIdle: 0 }
      await act()
      return { ...counted }
    },
  }
}

/** Each packet has its own timer, so that packets which leave together also arrive together. */
function delayed(source: Readable, delayMs: number): Readable {
  const late = new PassThrough()
  source.on('data', (bytes) => setTimeout(() => late.write(bytes), delayMs))
  source.on('end', () => setTimeout(() => late.end(), delayMs))
  return late
}

function messageReader(onMessage: (type: string, body: Buffer) => void, prefix = ''): (bytes: Buffer) => void {
  let unread = Buffer.from(prefix)
  return (bytes) => {
    unread = Buffer.concat([unread, bytes])
    while (unread.length > 4) {
      const end = 1 + unread.readInt32BE(1)
      if (unread.length < end) return
      onMessage(unread.toString('latin1', 0, 1), unread.subarray(5, end))
      unread = unread.subarray(end)
    }
  }
}
