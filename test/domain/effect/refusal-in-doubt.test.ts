/** A refusal that follows a lost response says nothing about the lost attempt, unless the provider or its profile says so. */

import { expect, test } from 'vitest'
import { createOnce, type ProviderProfile, providers, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { readsKey } from '../../support/reads-key.ts'

/** The first response is lost. The others are 402, and those from `replayedFrom` on are marked as replays. */
async function decline(provider: ProviderProfile, replayedFrom: number) {
  const warnings: Warning[] = []
  const once = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
  let calls = 0
  const call = readsKey(() => {
    calls += 1
    const headers = { 'retry-after': '0', 'idempotent-replayed': String(calls >= replayedFrom) }
    return new Response(null, { status: calls === 1 ? 504 : 402, headers })
  })
  const { state } = await once.run({ scope: 'shop', key: 'order-7', payload: null }, async (op) => {
    await op.effect('charge', { request: null, delivery: 'keyed', provider, patienceMs: 600_000, call })
  })
  return {
    state,
    calls,
    lines: warnings.filter(({ code }) => code === 'refusal-in-doubt').map(({ message }) => message),
  }
}

test.concurrent('I11: a refusal that is repeated in doubt is reported with its cure', async () => {
  const lines = [expect.stringContaining("decides: 'effect'")]
  expect(await decline(providers.generic, 4)).toEqual({ state: 'rejected', calls: 4, lines })
})

test.concurrent('a refusal in doubt that the provider then replays causes no such warning', async () => {
  expect(await decline(providers.generic, 3)).toEqual({ state: 'rejected', calls: 3, lines: [] })
})

test.concurrent('a rule of the profile makes the first refusal in doubt final', async () => {
  const rules = [{ status: 402, kind: 'refused', decides: 'effect' }] as const
  expect(await decline({ ...providers.generic, rules }, 4)).toEqual({ state: 'rejected', calls: 2, lines: [] })
})
