/**
 * Any order of answers: the real relay, consumer, inbox, listeners and worker against a store and a broker whose answers the seed
 * delays, refuses or loses. The clock is simulated, so a seed always takes the same course.
 *
 * To add a feature, draw it in case.ts, use it in application.ts and state its promise in guarantees.ts. To follow a failure,
 * give the printed case to `play` and read its `trace`. A path that few cases reach belongs in paths.ts.
 */
import pg from 'pg'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { jobPrefetchCases } from '../contracts/store/job/prefetch.cases.ts'
import { type Case, drawCase, drawRush } from '../support/any-order/case.ts'
import { PATHS } from '../support/any-order/paths.ts'
import { type Played, play } from '../support/any-order/play.ts'
import { prefetchJobs } from '../support/any-order/prefetch.ts'
import { shrink } from '../support/any-order/shrink.ts'
import { SLEEP_PATHS, SleepingRows } from '../support/any-order/sleeping.ts'
import { migratedDatabase } from '../support/database.ts'
import { memoryHarness } from '../support/harnesses/memory.ts'
import { SEED } from '../support/seeded-random.ts'
import { caseCount } from '../support/sized.ts'
import { resetWatches } from '../support/watches.ts'

const CASES = caseCount(8, 30, 3_000)
const ROUTED_CASES = caseCount(5, 12, 375)
const RUSHES = caseCount(0, 5, 1_500)
/** Together these few rushes reach all paths. After a change of the product, others may have to follow them. */
const TELLING_RUSHES = [1, 2, 4, 7, 8, 14, 18]
const SLEEP_CASES = caseCount(1, 4, 300)
/** A sample that has missed a path goes on for at most so many cases. */
const EXTRA_CASES_MAX = 150
/** Cases that find a fault which the sample misses. They stay the same as long as case.ts adds new draws at its end. */
const RARE = {
  'a redelivered message stays behind a paused one of its key': 79,
  'the followers of a busy message stay out of its batch': 1_207,
  'a claim after a late result and an ended lease is a takeover': 753,
}
const TRACE_LINES_MAX = 300
/** The cases of two seeds do not overlap. */
const seedOf = (index: number) => (SEED - 1) * 100_000 + index + 1
const seeds = Array.from({ length: CASES }, (_, index) => seedOf(index))

// Watches only warn, and share one real timer with other tests.
beforeAll(() => resetWatches({ mayStart: false }))

async function keepsPromises(drawn: Case): Promise<Played> {
  const first = await play(drawn)
  if (first.broken === undefined) return first
  const { shortest, played } = await shrink(drawn, first)
  const trace = played.trace.slice(0, TRACE_LINES_MAX)
  return expect.fail([`${played.broken} (SEED=${SEED})`, JSON.stringify(shortest), ...trace].join('\n'))
}

/** Plays the `first` seeds and at least `count` more, which together must reach all paths. */
async function reaches(
  paths: readonly string[],
  first: readonly number[],
  count: number,
  playOne: (seed: number, reach: (path: string) => void) => Promise<void>,
): Promise<void> {
  const missed = new Set(paths)
  for (let index = 0; index < first.length + count + (missed.size > 0 ? EXTRA_CASES_MAX : 0); index++) {
    await playOne(first[index] ?? seedOf(index + Math.max(0, ...first)), (path) => missed.delete(path))
  }
  expect([...missed], 'paths that no case has reached').toEqual([])
}

describe(`any order of answers (SEED=${SEED})`, () => {
  test('I1, I6 to I12: nothing is lost, nothing happens twice, and each key keeps its order', async () => {
    for (const seed of seeds) await keepsPromises(drawCase(seed))
  }, 3_600_000)

  test.for(Object.entries(RARE))('%s', async ([, seed]) => {
    await keepsPromises({ ...drawCase(seed), host: undefined, person: undefined })
  })

  test('an inbox that throws keeps a key behind a message that has crashed its process', async () => {
    await keepsPromises(drawCase(138))
  })

  test('a batch that commits beside a busy message reports its applied ones', async () => {
    await keepsPromises(drawRush(1_296))
  })

  test("I11: reconcile catches a person's wrong proof, and the right one lets an encrypted job continue", async () => {
    const { trace } = await keepsPromises({ ...drawCase(191), person: true, encryption: true })
    expect(trace.join()).toMatch(/guesses found.*proves notApplied/)
  })

  test('the same holds for a relay that routes topics to two brokers', async () => {
    for (const drawn of seeds.slice(0, ROUTED_CASES).map(drawCase)) {
      await keepsPromises({ ...drawn, routes: true, relay: { ...drawn.relay, strictOrder: true } })
    }
  }, 3_600_000)

  test('the same holds in a rush, with prefetching, batches, startMany, cancels and compensation', async () => {
    await reaches(PATHS, TELLING_RUSHES, RUSHES, async (seed, reach) => {
      for (const path of (await keepsPromises(drawRush(seed))).history.reached) reach(path)
    })
  }, 3_600_000)

  test('the same holds on PostgreSQL for rows that sleep behind a failing key', async () => {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    await reaches(SLEEP_PATHS, [], SLEEP_CASES, async (seed, reach) => {
      const rows = new SleepingRows(pool, seed, reach)
      await rows.play().catch((cause: unknown) => {
        throw new Error([`${String(cause)} (seed ${seed})`, ...rows.trace].join('\n'), { cause })
      })
    })
  }, 3_600_000)

  test('the simulated store prefetches jobs as the contract says', async () => {
    const open = async () => {
      const opened = await memoryHarness.open()
      prefetchJobs(opened.store)
      return opened
    }
    for (const one of jobPrefetchCases) await one.run({ ...memoryHarness, open }, expect.unreachable)
  })

  test('a case takes the same course again, with its faults drawn or given', async () => {
    for (const drawn of [...seeds.slice(0, 2).map(drawCase), drawRush(8)]) {
      // The first play may have to load files.
      await play(drawn)
      const { trace, faults } = await play(drawn)
      expect((await play({ ...drawn, faults })).trace).toEqual(trace)
    }
  })
})
