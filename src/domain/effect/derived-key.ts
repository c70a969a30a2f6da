/**
 * Derived key: the provider key of a call without the option `key`.
 *
 * Ticks, months and serial numbers give two databases the same operation ids, and both may use one account at the provider.
 *
 * @module
 */

import { type ProviderProfile, providerKey } from '../provider/index.ts'
import { downstreamKey } from '../transaction/downstream-key.ts'
import type { EffectPort } from './step-writes.ts'

export function derivedKey(port: EffectPort, name: string, generation: number, profile: ProviderProfile): string {
  return providerKey(downstreamKey(port.held.databaseName + port.operationId, name, generation), profile)
}
