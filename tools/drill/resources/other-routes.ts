/**
 * Other routes: the part of a run's route for connections that lead neither to its database nor to its broker.
 *
 * @module
 */

import type { Route } from '../process/gateway.ts'
import type { RunRedis } from './redis.ts'

export function otherRoutes(
  redis: RunRedis,
  providerUrl: string,
): Pick<Route, 'redis' | 'isRedisPort' | 'onRedisCommand' | 'isProvider' | 'refuse' | 'refused'> {
  const { promise: refused, resolve: refuse } = Promise.withResolvers<unknown>()
  return {
    redis: (insteadOf) => redis.address(insteadOf),
    isRedisPort: (port) => redis.otherPorts.includes(port),
    onRedisCommand: (words) => redis.noteCommand(words),
    // The URL may have any form, and may name several servers.
    isProvider: ({ port, path }) =>
      path === undefined
        ? providerUrl.split(/\D+/).includes(String(port))
        : providerUrl.includes(path) || providerUrl.includes(encodeURIComponent(path)),
    refuse,
    refused,
  }
}
