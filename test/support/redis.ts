/** Redis for heavy tests. */
import { findRedis } from '../../tools/services/redis.ts'
import { installedForHeavy } from './services/heavy.ts'

/** Use with `describe.skipIf(!canStartRedis)`. Never false in CI. */
export const canStartRedis: boolean = installedForHeavy('redis-server', (await findRedis()) !== undefined)
