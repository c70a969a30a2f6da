/**
 * Steps: the traffic of a process to PostgreSQL, RabbitMQ and providers over HTTP, statement by statement, read off its own
 * sockets; and its death, or its stop, in front of any one of them.
 *
 * Other systems see only the bytes that a process has sent, so each way to die is a prefix of those bytes.
 * A death in front of a step lets everything before it leave, also when it would have left in the same packet, and
 * nothing of the step itself. Which steps there are is read from a run, so a new statement is a new death.
 */
import { writeSync } from 'node:fs'
import { Socket } from 'node:net'

/** The n-th step of this name. */
export interface StepName {
  readonly step: string
  readonly nth: number
}

/** A step that a process has taken. */
export interface Step extends StepName {
  /** It changes nothing that others can see: it opens a transaction, is a part of an open one, or rolls one back. */
  readonly unseen: boolean
}

/** Where a process dies: before a step, or with `after` right after its packet, before any answer can be read. */
export interface DeathAt extends StepName {
  readonly after?: boolean
}

/** The bytes that may leave from a step on: all, none, or only its packet. */
type Leave = 'on' | 'nothing' | 'last'

/** The first bytes on a connection show which protocol it speaks. */
interface Reader {
  /** How much of `bytes` may leave before the process dies; undefined = all, and it lives. */
  read(bytes: Buffer, leave: (step: string, unseen?: boolean) => Leave): number | undefined
}

/**
 * Follows everything this process sends from now on, and returns the list that it writes it in. With KILL_AT (a
 * {@link DeathAt} as JSON) the process dies there by SIGKILL; with STOP_AT it is stopped there by SIGSTOP, and sends
 * its pending bytes when it goes on; with TRACE=1 every step is written to stdout too, for {@link stepsIn}.
 */
export function followSteps(env: NodeJS.ProcessEnv): readonly Step[] {
  const signal = env['KILL_AT'] === undefined ? 'SIGSTOP' : 'SIGKILL'
  const killAt = deathAt(env['KILL_AT'] ?? env['STOP_AT'])
  const tracing = env['TRACE'] === '1'
  const steps: Step[] = []
  const counts = new Map<string, number>()
  const leave = (step: string, unseen = false): Leave => {
    const nth = (counts.get(step) ?? 0) + 1
    counts.set(step, nth)
    steps.push({ step, nth, unseen })
    // Synchronous, so that a death does not swallow it.
    if (tracing) writeSync(1, `step ${JSON.stringify(steps.at(-1))}\n`)
    if (killAt?.step !== step || killAt.nth !== nth) return 'on'
    return killAt.after === true ? 'last' : 'nothing'
  }
  const readers = new WeakMap<Socket, Reader>()
  const die = (): void => void process.kill(process.pid, signal)
  const write = Reflect.get(Socket.prototype, '_write') as SocketWrite
  const follow: SocketWrite = function follow(this: Socket, data, encoding, done) {
    // Pipes to the parent are sockets too.
    if (this.remoteAddress === undefined) return Reflect.apply(write, this, [data, encoding, done])
    const bytes = typeof data === 'string' ? Buffer.from(data, encoding) : data
    let reader = readers.get(this)
    if (reader === undefined) {
      reader = readerOf(bytes)
      readers.set(this, reader)
    }
    const cut = reader.read(bytes, leave)
    if (cut === undefined) return Reflect.apply(write, this, [bytes, 'buffer', done])
    const goOn = (): void => {
      die()
      if (signal === 'SIGKILL') return
      if (cut === bytes.length) done()
      else Reflect.apply(write, this, [bytes.subarray(cut), 'buffer', done])
    }
    if (cut === 0) return goOn()
    Reflect.apply(write, this, [bytes.subarray(0, cut), 'buffer', goOn])
  }
  Reflect.set(Socket.prototype, '_write', follow)
  Reflect.set(Socket.prototype, '_writev', function follow(this: Socket, chunks, done) {
    const bytes = chunks.map(({ chunk, encoding }) =>
      typeof chunk === 'string' ? Buffer.from(chunk, encoding as BufferEncoding) : chunk,
    )
    Reflect.apply(Reflect.get(this, '_write') as SocketWrite, this, [Buffer.concat(bytes), 'utf8', done])
  } satisfies SocketWritev)
  return steps
}

/** The steps among the lines that a traced process has written. */
export function stepsIn(lines: readonly string[]): readonly Step[] {
  return lines.filter((line) => line.startsWith('step ')).map((line) => JSON.parse(line.slice('step '.length)) as Step)
}

/**
 * The steps in front of which a death leaves something of its own. In front of an unseen step it leaves the same as in front
 * of the next one, so each transaction is one place: in front of its COMMIT, when everything else of it has been sent.
 */
export function placesOfDeath(steps: readonly Step[]): readonly Step[] {
  return steps.filter(({ unseen }) => !unseen)
}

function deathAt(text: string | undefined): DeathAt | undefined {
  return text === undefined ? undefined : (JSON.parse(text) as DeathAt)
}

function readerOf(bytes: Buffer): Reader {
  const start = bytes.subarray(0, 5).toString('latin1')
  if (start.startsWith('AMQP')) return amqpReader()
  return HTTP_START.test(start) ? httpReader() : postgresReader()
}

type Done = (error?: Error | null) => void
type SocketWrite = (this: Socket, data: Buffer | string, encoding: BufferEncoding, done: Done) => void
type SocketWritev = (
  this: Socket,
  chunks: readonly { readonly chunk: Buffer | string; readonly encoding: string }[],
  done: Done,
) => void

/** A statement is a Query or an Execute; the messages that prepare an Execute belong to it. */
function postgresReader(): Reader {
  let started = false
  let rest: Buffer = Buffer.alloc(0)
  let isOpen = false
  const texts = new Map<string, string>()
  const portals = new Map<string, string>()
  return {
    read(bytes, leave) {
      const kept = rest.length
      const all = kept === 0 ? bytes : Buffer.concat([rest, bytes])
      let at = 0
      let stepAt = 0
      for (;;) {
        const header = started ? 5 : 4
        if (all.length - at < header) break
        const length = all.readInt32BE(at + header - 4) + header - 4
        if (all.length - at < length) break
        const body = all.subarray(at + header, at + length)
        const type = started ? String.fromCharCode(all[at] ?? 0) : 'startup'
        const text = textOf(type, body)
        if (text !== undefined) isOpen = isOpenAfter(text, isOpen)
        const may = text === undefined ? 'on' : leave(statementLabel(text), isOpen || ROLLBACK.test(text))
        if (may === 'nothing') return Math.max(0, stepAt - kept)
        started = true
        at += length
        if (may === 'last') return bytes.length
        if (text !== undefined || type === 'S') stepAt = at
      }
      rest = all.subarray(at)
      return undefined
    },
  }

  /** The statement that this message executes, if any. */
  function textOf(type: string, body: Buffer): string | undefined {
    const [first = '', second = ''] = body.toString('utf8').split('\0', 2)
    switch (type) {
      case 'Q':
        return first
      case 'P':
        texts.set(first, second)
        return undefined
      case 'B':
        portals.set(first, texts.get(second) ?? second)
        return undefined
      case 'E':
        return portals.get(first) ?? first
      default:
        return undefined
    }
  }
}

const BEGIN = /^\s*(begin|start transaction)\b/i
const COMMIT = /^\s*(commit|end)\b/i
const ROLLBACK = /^\s*rollback\b(?! to)/i

/** Whether a transaction is open after a text, which may hold several statements. */
function isOpenAfter(text: string, isOpen: boolean): boolean {
  return text
    .split(';')
    .reduce((open, one) => (open || BEGIN.test(one)) && !COMMIT.test(one) && !ROLLBACK.test(one), isOpen)
}

/** Our statements carry their names; of others the first words. */
function statementLabel(text: string): string {
  const names = [...text.matchAll(/effectively-once:([\w.]+)/g)].map((match) => match[1])
  const words = text.trim().split(/[\s(]+/, 3)
  return names.length > 0 ? names.join('+') : words.join(' ').replace(/;.*/, '').toLowerCase()
}

const BASIC = 60
const BASIC_METHODS: Readonly<Record<number, string>> = {
  10: 'qos',
  20: 'consume',
  30: 'cancel',
  40: 'publish',
  80: 'ack',
  90: 'reject',
  120: 'nack',
}

/** A step is a method about messages; opening the connection, declaring queues and heartbeats are not steps. */
function amqpReader(): Reader {
  let rest: Buffer = Buffer.alloc(0)
  let greeted = false
  return {
    read(bytes, leave) {
      const kept = rest.length
      const all = kept === 0 ? bytes : Buffer.concat([rest, bytes])
      let at = 0
      if (!greeted && all.length >= 8) {
        greeted = true
        at = 8
      }
      // A frame: type, channel, size, payload, end marker.
      while (greeted && all.length - at >= 7) {
        const length = all.readUInt32BE(at + 3) + 8
        if (all.length - at < length) break
        if (all[at] === 1 && all.readUInt16BE(at + 7) === BASIC) {
          const method = all.readUInt16BE(at + 9)
          const may = leave(`basic.${BASIC_METHODS[method] ?? method}`)
          if (may === 'nothing') return Math.max(0, at - kept)
          if (may === 'last') return bytes.length
        }
        at += length
      }
      rest = all.subarray(at)
      return undefined
    },
  }
}

const HTTP_START = /^(GET|POST) /

/** A step is a request, which leaves in one packet. */
function httpReader(): Reader {
  return {
    read(bytes, leave) {
      const method = HTTP_START.exec(bytes.subarray(0, 5).toString('latin1'))?.[1]
      if (method === undefined) return undefined
      const may = leave(`http.${method.toLowerCase()}`)
      if (may === 'nothing') return 0
      return may === 'last' ? bytes.length : undefined
    },
  }
}
