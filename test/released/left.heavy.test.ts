/** The rules for compensations strand no job that 0.7.0 has left. d743236/data/left-shop.mjs has their handlers. */
import { resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createOnce, type LiveKind, rejected } from '../../src/index.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { onMongo, onPostgres, type Place, sentBefore } from './halfway.ts'
import { ACT, AGE_MS, drained } from './shop.ts'

type Kinds = Record<string, LiveKind<unknown, unknown, unknown>>
/** The job's state or the name under which it is listed, and then its changes. */
type Fates = Record<string, string>

const { defineJobs } = (await import(resolve('test/released/d743236/data/left-shop.mjs'))) as {
  defineJobs: (...given: unknown[]) => Kinds
}

/** The fate of each job if its handler is deployed unchanged. A second one follows the changelog's option and a person's redrive. */
const EXPECTED: Record<string, readonly [unchanged: string, mended?: string]> = {
  'gave-back': ['parked: back', 'succeeded: back book ship'],
  'gave-back-twice': ['parked: back', 'succeeded: back book ship'],
  // 0.7.0 has given these both the seat and the credits, so they must stay listed.
  'gave-back-and-booked': ['fails: back book'],
  'called-back-and-booked': ['fails: back book'],
  'called-back': ['parked: back', 'succeeded: back book ship'],
  'called-back-twice': ['parked: back', 'succeeded: back book ship'],
  alerted: ['succeeded: alert book ship'],
  'alerted-twice': ['succeeded: alert book ship'],
  'alerted-and-booked': ['succeeded: alert book ship'],
  unlocked: ['parked: unlock', 'succeeded: unlock book'],
  'only-failed': ['succeeded: book ship'],
  'hold-of-starter': ['half-done: release'],
  'hold-of-step': ['unread: hold release'],
  'early-unbegun': ['fails: ', 'succeeded: answer'],
  'early-unbegun-then-cancelled': ['fails: ', 'rejected: release'],
  'early-begun': ['succeeded: answer'],
  repaid: ['repaid: charge refund'],
  'sleeps-until': ['succeeded: ship'],
}

async function fatesOn(place: Place): Promise<readonly [Fates, Fates]> {
  const once = createOnce({ store: place.store(), quiet: true, purge: false })
  const { effects } = await sentBefore(once)
  const world = { apply: (job: string, step: string) => ({ id: effects.push({ job, step, key: null }) }), check() {} }
  const { admin } = once

  async function anHourWith(kinds: Kinds): Promise<Fates> {
    for (let round = 0; round < 3; round++) {
      await drained(once.worker({ kinds: Object.values(kinds) }))
      await place.advance(2 * AGE_MS)
    }
    const listed = new Map([
      ...(await admin.refused()).map(({ kind, state }) => [kind, state] as const),
      ...(await admin.unaccounted()).map(({ kind, cause }) => [kind, cause] as const),
    ])
    const fates: Fates = {}
    for (const name of Object.keys(kinds).filter((name) => name !== 'undo')) {
      const job = await admin.show(kinds[name]!.job('order-7'))
      const state = job?.state === 'processing' && job.unfinished?.failures ? 'fails' : job?.state
      fates[name] =
        `${listed.get(name) ?? state}: ${effects.flatMap(({ job, step }) => (job === name ? step : [])).join(' ')}`
    }
    return fates
  }

  const kinds = defineJobs(once, { world, rejected })
  const unchanged = await anHourWith(kinds)
  const cancelled = kinds['early-unbegun-then-cancelled']!
  await cancelled.cancel(cancelled.job('order-7'))
  for (const { id } of await admin.unfinished({ states: ['parked'] })) await admin.redrive({ id }, ACT)
  const mended = await anHourWith(defineJobs(once, { world, rejected, declared: { whenCancelled: 'compensate' } }))
  await once.close()
  return [unchanged, mended]
}

for (const [name, load, isThere] of [
  ['PostgreSQL', onPostgres, true],
  ['MongoDB', onMongo, sharedMongo !== undefined],
] as const) {
  describe.runIf(isThere)(name, () => {
    let place: Place
    let fates: readonly [Fates, Fates]
    beforeAll(async () => {
      place = await load({ commit: 'd743236', newestFile: 63, dump: 'left' })
      fates = await fatesOn(place)
      expect(Object.keys(fates[0]).sort()).toEqual(Object.keys(EXPECTED).sort())
    }, 120_000)
    afterAll(() => place.close())

    test.for(Object.entries(EXPECTED))(
      '%s ends or is listed, with each change made once',
      ([job, [unchanged, mended = unchanged]]) => {
        expect(fates.map((of) => of[job])).toEqual([unchanged, mended])
      },
    )
  })
}
