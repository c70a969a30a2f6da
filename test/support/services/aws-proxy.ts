/** An HTTP proxy in front of moto that makes the faults of SQS and SNS which moto cannot show. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { Quota } from '../quota.ts'

export interface Entry {
  readonly Id: string
  readonly MessageBody?: string
  readonly MessageAttributes?: Record<string, { readonly StringValue: string }>
  readonly MessageDeduplicationId?: string
  readonly ReceiptHandle?: string
  readonly VisibilityTimeout?: number
}

export interface Call {
  readonly action: string
  /** Of SQS; SNS sends forms. */
  readonly input: Readonly<Record<string, unknown>>
  readonly entries: readonly Entry[]
  /** Asks moto, with only these entries if given. */
  readonly forward: (entries?: readonly Entry[]) => Promise<Answer>
}

export interface Answer {
  readonly status: number
  readonly body: string
  readonly type?: string | undefined
}

/** `cut` closes the connection; `hang` leaves it open for ever. */
export type Fault = (call: Call) => Answer | 'cut' | 'hang' | Promise<Answer | 'cut' | 'hang'>

export interface AwsProxy {
  readonly port: number
  readonly calls: (action: string) => Call[]
  /** Replaces the fault of an action, for its next `times` requests. @returns A function that ends it. */
  on(action: string, fault: Fault, times?: number): () => void
  /** Of each action on each FIFO queue. SQS allows 300 requests a second (the guide's page troubleshooting-fifo-throttling-issues). */
  readonly requests: Quota
  /** Each answer takes this long. */
  delayMs: number
  /** The messages that SQS has now count as sent so much earlier. */
  age(ms: number): void
  disconnect(): void
  close(): Promise<void>
}

export const json = (value: object, status: number = 200): Answer => ({ status, body: JSON.stringify(value) })

/** Answers with an error, in the format of the service that was asked. */
export function refuse(code: string, status: number = 400, message: string = 'refused'): Fault {
  const xml = `<ErrorResponse><Error><Type>Sender</Type><Code>${code}</Code><Message>${message}</Message></Error></ErrorResponse>`
  return ({ action }) =>
    /Publish|Topic/.test(action)
      ? { status, body: xml, type: 'text/xml' }
      : json({ __type: `com.amazonaws.sqs#${code}`, message }, status)
}

/** Lists the chosen entries of a batch of SQS under `Failed`, and passes the others on. */
export function failEntries(chosen: (entry: Entry, at: number) => boolean, Code: string, SenderFault: boolean): Fault {
  return async ({ entries, forward }) => {
    const failing = entries.filter(chosen)
    const others = entries.filter((entry) => !failing.includes(entry))
    const { Successful = [] } = others.length === 0 ? {} : JSON.parse((await forward(others)).body)
    return json({ Successful, Failed: failing.map(({ Id }) => ({ Id, Code, SenderFault })) })
  }
}

/** moto does what was asked, and the client does not learn it. */
export const loseAnswer: Fault = ({ forward }) => forward().then(() => 'cut')

/** Without moto, every entry of a batch succeeds, and other requests get an empty answer. */
export async function awsProxy(motoPort?: number): Promise<AwsProxy> {
  const calls: Call[] = []
  const faults = new Map<string, { readonly fault: Fault; times: number }>()
  const requests = new Quota()
  let aged = { untilMs: 0, ms: 0 }

  async function serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(incoming)
    const target = incoming.headers['x-amz-target']?.toString().split('.')[1]
    const input = target === undefined ? {} : JSON.parse(body)
    const action = target ?? String(new URLSearchParams(body).get('Action'))
    const entries: readonly Entry[] = input.Entries ?? []
    const forward = async (only?: readonly Entry[]) => {
      if (motoPort === undefined) return json({ Successful: (only ?? entries).map(({ Id }) => ({ Id })) })
      return await ask(motoPort, incoming, only === undefined ? body : JSON.stringify({ ...input, Entries: only }))
    }
    const call = { action, input, entries, forward }
    calls.push(call)
    const set = faults.get(action)
    const isThrottled = String(input.QueueUrl).endsWith('.fifo') && !requests.take(1, `${action} ${input.QueueUrl}`)
    const fault = isThrottled
      ? refuse('ThrottlingException')
      : set !== undefined && set.times-- > 0
        ? set.fault
        : undefined
    const answer = await (fault?.(call) ?? forward())
    if (proxy.delayMs > 0) await sleep(proxy.delayMs)
    const earlier = (at: string) => String(Number(at) - (Number(at) <= aged.untilMs ? aged.ms : 0))
    if (answer === 'cut') response.destroy()
    else if (answer !== 'hang') {
      response
        .writeHead(answer.status, { 'content-type': answer.type ?? 'application/x-amz-json-1.0' })
        .end(answer.body.replaceAll(/(?<="SentTimestamp": ?")\d+/g, earlier))
    }
  }

  const server = createServer((incoming, response) => void serve(incoming, response).catch(() => response.destroy()))
  // An idle connection that ends would be one more fault.
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const proxy: AwsProxy = {
    requests,
    delayMs: 0,
    age: (ms) => void (aged = { untilMs: Date.now(), ms }),
    port: (server.address() as AddressInfo).port,
    calls: (action) => calls.filter((call) => call.action === action),
    on(action, fault, times = Number.POSITIVE_INFINITY) {
      faults.set(action, { fault, times })
      return () => void faults.delete(action)
    },
    disconnect: () => server.closeAllConnections(),
    async close() {
      server.close().closeAllConnections()
      await once(server, 'close')
    },
  }
  return proxy
}

async function ask(port: number, { url: path, headers }: IncomingMessage, body: string): Promise<Answer> {
  const own = { ...headers, 'content-length': String(Buffer.byteLength(body)), connection: 'close' }
  const asking = request({ host: '127.0.0.1', port, path, method: 'POST', headers: own, agent: false }).end(body)
  const [answer] = (await once(asking, 'response')) as [IncomingMessage]
  return { status: Number(answer.statusCode), body: await text(answer), type: answer.headers['content-type'] }
}
