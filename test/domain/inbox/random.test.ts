/**
 * Consumers with random options and random messages: some fail, some come twice, some cannot be read, connections drop,
 * and a consumer is replaced in the middle. Each message is applied once, in order where order was asked.
 */

import { expect, test } from 'vitest'
import type { OutgoingMessage } from '../../../src/contracts/broker/contract.ts'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES } from '../../support/scenes/inbox.ts'
import { fc } from '../../support/seeded-fast-check.ts'
import { sized } from '../../support/sized.ts'

interface Plan {
  readonly batch: boolean
  readonly concurrency: number
  readonly batchMax: number
  readonly prefetch: number
  readonly ordered: boolean
  readonly stopKeyOnWaiting: boolean
  readonly eager: boolean
  readonly pieces: readonly (readonly Sent[])[]
  /** The disturbance between two groups of messages. */
  readonly faults: readonly ('none' | 'disconnect' | 'replace' | 'second')[]
}

interface Sent {
  readonly key: string | null
  /** Number of attempts that fail. */
  readonly failures: number
  readonly twice: boolean
  readonly unreadable: boolean
}

const sent: fc.Arbitrary<Sent> = fc.record({
  key: fc.constantFrom('a', 'b', null),
  failures: fc.constantFrom(0, 0, 0, 0, 1, 2),
  twice: fc.constantFrom(false, false, true),
  unreadable: fc.constantFrom(false, false, false, false, false, true),
})

const plan: fc.Arbitrary<Plan> = fc
  .record({
    batch: fc.boolean(),
    concurrency: fc.constantFrom(1, 2, 4),
    batchMax: fc.constantFrom(1, 3, 10),
    prefetch: fc.constantFrom(1, 4, 30),
    ordered: fc.boolean(),
    stopKeyOnWaiting: fc.boolean(),
    eager: fc.boolean(),
    pieces: fc.array(fc.array(sent, { minLength: 1, maxLength: 8 }), { minLength: 1, maxLength: 4 }),
    faults: fc.array(fc.constantFrom('none', 'disconnect', 'replace', 'second'), { minLength: 4, maxLength: 4 }),
  })
  .map((made) => ({ ...made, stopKeyOnWaiting: made.ordered && made.stopKeyOnWaiting }))

async function carryOut(scene: Scene, { pieces, faults, ...made }: Plan): Promise<void> {
  const failuresLeft = new Map<string, number>()
  const handleOne = async (tx: unknown, id: string): Promise<void> => {
    await scene.write(tx, id)
    const left = failuresLeft.get(id) ?? 0
    failuresLeft.set(id, left - 1)
    if (left > 0) throw new Error('this attempt fails')
  }
  const consume = () =>
    scene.consume({
      concurrency: made.concurrency,
      prefetch: made.prefetch,
      backoff: { minMs: 1, maxMs: 5 },
      pollMs: 10,
      attemptsMax: 100,
      stopTimeoutMs: 50,
      ...(made.ordered ? { orderBy: true, stopKeyOnWaiting: made.stopKeyOnWaiting } : {}),
      ...(made.batch
        ? {
            batchMax: made.batchMax,
            handleBatch: async ({ tx, messages }) => {
              // An unreadable body throws at its first access.
              for (const message of messages) if (message.body !== undefined) await handleOne(tx, message.id)
            },
          }
        : {
            eager: made.eager,
            handle: ({ tx, message }) => (message.body === undefined ? undefined : handleOne(tx, message.id)),
          }),
    })
  /** A connection that was dropped is back soon. */
  const publish = (...messages: Partial<OutgoingMessage>[]) =>
    eventually('they are published', () =>
      scene.publish(...messages).then(
        () => true,
        () => false,
      ),
    )
  let consumer = await consume()
  let count = 0
  const order: Record<string, string[]> = { a: [], b: [] }
  const readable: string[] = []
  const unreadable: string[] = []
  for (const [index, piece] of pieces.entries()) {
    for (const { key, failures, twice, unreadable: broken } of piece) {
      const id = `m${count}`
      count += 1
      failuresLeft.set(id, failures)
      if (broken) unreadable.push(id)
      else {
        readable.push(id)
        if (key !== null) order[key]?.push(id)
      }
      const message = { id, orderingKey: key, payload: broken ? '{' : '{}' }
      await publish(...(twice ? [message, message] : [message]))
    }
    const fault = faults[index]
    if (fault === 'disconnect') scene.broker.disconnect()
    if (fault === 'second') await consume()
    if (fault === 'replace') {
      const old = consumer
      consumer = await consume()
      await old.stop()
    }
  }
  const reported = (kind: 'applied' | 'quarantined') => new Set(scene.reported(kind).map(({ id }) => id))
  await eventually('all are settled', async () => {
    // An unreadable message holds its key until a person has decided.
    const entries = await scene.inbox.listQuarantine({ limit: 100 })
    await scene.inbox.discardQuarantined(
      entries.map(({ id }) => id),
      { actor: 'ann', reason: 'unreadable' },
    )
    return reported('applied').size === readable.length && reported('quarantined').size === unreadable.length
  })
  await scene.settled()
  for (const id of readable) expect(await scene.applied(id), id).toBe(1)
  for (const id of unreadable) expect(await scene.applied(id), id).toBe(0)
  expect(reported('quarantined')).toEqual(new Set(unreadable))
  expect(scene.reported('state').filter(({ state }) => state === 'paused')).toEqual([])
  const alone = pieces.every((_, index) => faults[index] === 'none' || faults[index] === 'disconnect')
  // Without it later messages of a key overtake its waiting ones.
  if (!made.stopKeyOnWaiting || !alone) return
  const applied = scene.reported('applied').map(({ id }) => id)
  for (const ids of Object.values(order)) expect(applied.filter((id) => ids.includes(id))).toEqual(ids)
}

test.each([
  ['memory', sized(20, 150)],
  ['postgres', sized(4, 15)],
])(
  'I8, I9, I12: with failures, repeats, lost connections and a restart, each message is applied once (on %s)',
  {
    timeout: 240_000,
  },
  async (store, numRuns) => {
    const harness = STORES[store]
    if (harness === undefined) throw new Error(`no store ${store}`)
    await fc.assert(
      fc.property(plan, async (made) => {
        const scene = await openScene(harness)
        try {
          await carryOut(scene, made)
        } finally {
          await scene.close()
        }
      }),
      { numRuns, endOnFailure: true },
    )
  },
)
