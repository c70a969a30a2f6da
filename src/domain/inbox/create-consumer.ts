/**
 * Makes a consumer. Its code is loaded at its first use.
 *
 * @module
 */

import { FirstUse } from '../../shared/first-use.ts'
import type { Registry } from '../../shared/registry.ts'
import { inBackground } from '../transaction/running.ts'
import type { Consumer, ConsumerHealth, ConsumerHost, LiveConsumerOptions } from './options.ts'
import { checkedSettings } from './settings.ts'

const IDLE: ConsumerHealth = {
  state: 'idle',
  reason: undefined,
  warning: undefined,
  queued: 0,
  running: 0,
  idleMs: undefined,
}

/**
 * Makes a consumer; nothing happens before `start`.
 *
 * @throws {TypeError} naming the option.
 * @throws {OnceError} HORIZON_TOO_SHORT if a repeat can arrive after its mark has expired.
 */
export function createConsumer<Tx>(
  options: LiveConsumerOptions<Tx>,
  host: ConsumerHost<Tx>,
  registry?: Registry,
): Required<Consumer> {
  const settings = checkedSettings(options, host)
  const queue = String(settings.source.name)
  // A source of the application may give each consumer its own position.
  const { brokerName, places = brokerName === undefined ? [] : [queue] } = settings.source
  const consumer = new FirstUse(async () => new (await import('./consumer.ts')).ConsumerShell(settings, host))
  const part: Required<Consumer> = {
    start: (...given) =>
      inBackground(async () => {
        const shell = await consumer.get()
        shell.warnOfRivals(places, registry?.parts ?? [])
        await shell.start(...given)
      }),
    drain: (...given) => inBackground(async () => await (await consumer.get()).drain(...given)),
    stop: async (...given) => await (await consumer.get()).stop(...given),
    depth: async (signal) => await (await consumer.get()).depth(signal),
    health: () => consumer.value?.health() ?? IDLE,
  }
  const { consumer: name, stopTimeoutMs } = settings
  const ownState = () => part.health().state
  return (
    registry?.follow(part, { kind: 'consumer', name, stopTimeoutMs, ownState, depth: part.depth, queue, places }) ??
    part
  )
}
