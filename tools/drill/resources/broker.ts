/**
 * Broker: RabbitMQ for drills that name queues, with a virtual host for each run under way, so that runs do not mix.
 *
 * @module
 */

import { type RabbitService, startRabbit } from '../../services/rabbitmq.ts'
import { findRabbit } from '../../services/rabbitmq-search.ts'
import type { Drill } from '../file/validate.ts'
import type { Address } from '../process/gateway.ts'
import { type Permissions, refuseHost, refuseQueues } from '../safety-checks.ts'
import { type Amqp, loadDriver } from './drivers.ts'
import { OpenVhost, type Vhost } from './vhost.ts'

export interface Broker {
  readonly address: Address
  /** Connection string, as the handler's processes need it. */
  readonly url: string
  readonly version: string
  /** Takes a virtual host in which the drill's queues are empty. Waits if all are taken. */
  take(): Promise<Vhost>
  /** How many runs can go on at once. */
  readonly vhosts: number
  /** Shuts the broker down cleanly and starts it again. Undefined if the drill did not start it. */
  readonly restart: (() => Promise<void>) | undefined
  close(): Promise<void>
}

/**
 * @param urls - Virtual hosts of one existing broker. If empty, a private broker is started.
 * @param runs - How many virtual hosts a private broker gets.
 */
export async function openBroker(
  drill: Drill,
  urls: readonly string[],
  runs: number,
  permissions: Permissions,
): Promise<Broker | undefined> {
  if (drill.queues.length === 0) return undefined
  const amqp = await loadDriver<Amqp>('amqplib', drill.path)
  const [url] = urls
  if (url !== undefined) {
    for (const one of urls) refuseHost(one, 'the broker', permissions)
    const vhosts = urls.map((one) => new OpenVhost(amqp, one, drill.queues, permissions))
    try {
      for (const vhost of vhosts)
        await refuseQueues(vhost.name, drill.queues, permissions, (one) => vhost.hasQueue(one))
    } catch (error) {
      await Promise.allSettled(vhosts.map((vhost) => vhost.leave()))
      throw error
    }
    return broker(url, vhosts, { count: 0, opened: Promise.resolve([]) })
  }
  const found = await findRabbit({ url: false })
  if (found.kind !== 'server') {
    const reason = found.kind === 'none' ? found.reason : ''
    throw new TypeError(`the drill names queues and needs RabbitMQ: ${reason}`)
  }
  const node = await startRabbit({ server: found.server })
  const names = Array.from({ length: runs - 1 }, (_, index) => `drill-${index + 2}`)
  // The control program needs seconds of CPU time to start, so the first run does not wait for it.
  const opened = node
    .addVhosts(names)
    .then(() => Promise.all(names.map((name) => new OpenVhost(amqp, node.urlOf(name), drill.queues, 'drill').ready())))
  return broker(
    node.url,
    [new OpenVhost(amqp, node.urlOf('/'), drill.queues, 'drill')],
    { count: names.length, opened },
    node,
  )
}

async function broker(
  url: string,
  first: readonly OpenVhost[],
  others: { readonly count: number; readonly opened: Promise<readonly OpenVhost[]> },
  node?: RabbitService,
): Promise<Broker> {
  const all = await Promise.all(first.map((vhost) => vhost.ready()))
  const free = [...all]
  const waiting: ((vhost: OpenVhost) => void)[] = []
  const giveBack = (vhost: OpenVhost): void => {
    const next = waiting.shift()
    if (next === undefined) free.push(vhost)
    else next(vhost)
  }
  const opening = others.opened.then((more) => {
    all.push(...more)
    for (const vhost of more) giveBack(vhost)
  })
  opening.catch(() => {})
  const { hostname, port } = new URL(url)
  return {
    address: { host: hostname.replaceAll(/[[\]]/g, ''), port: Number(port || 5672) },
    url,
    version: (await first[0]?.version()) ?? 'unknown',
    vhosts: first.length + others.count,
    async take() {
      const vhost = free.pop() ?? (await new Promise<OpenVhost>((resolve) => waiting.push(resolve)))
      return vhost.run(() => giveBack(vhost))
    },
    restart:
      node &&
      (async () => {
        await opening
        const restarted = node.restart()
        await Promise.all(all.map((vhost) => vhost.reopen(restarted)))
      }),
    async close() {
      await opening.catch(() => {})
      await Promise.allSettled(all.map((vhost) => vhost.close()))
      await node?.stop()
    },
  }
}
