/**
 * The matrix: each way to start a job (./ways-to-start.ts) and to run one (./ways-to-run.ts), against each guard.
 *
 * Every cell is a test, unless its row says why the way is exempt from that guard. A new guard needs a check for both tables.
 * On PostgreSQL, CI takes every second row.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { everyNthInCi, sized } from '../../../support/sized.ts'
import { ACT } from '../cancel/cancel.cases.ts'
import { afterRetention } from './family.cases.ts'
import { type Guard, type Row, type Scene, SECRET } from './matrix-scene.ts'
import { Run, WAYS_TO_RUN, type WayToRun } from './ways-to-run.ts'
import { Start, WAYS_TO_START } from './ways-to-start.ts'

const ABOUT_ENCRYPTION: unknown = expect.stringContaining('encryption')

/** The first function checks a way to start a job, and the second a way to run one. */
const GUARDS: Record<Guard, { start(start: Start): Promise<void>; run(run: Run): Promise<void> }> = {
  erasure: {
    async start(start) {
      const { id, erase } = await start.begin()
      await start.work()
      await start.expectErasedOrListed(erase, id)
    },
    async run(run) {
      const erase = () => run.operator.admin.erase({ scope: run.tenant }, ACT)
      await run.interrupted(async () => expect((await erase()).complete).toBe(false))
      await run.expectEachOnce()
      await erase()
      expect(await run.storedText()).not.toContain(SECRET)
    },
  },
  encryption: {
    async start(start) {
      start.isEncrypted = true
      const thrown = await start.way.start(start).then(() => '', String)
      const { jobs } = await start.once.admin.jobs({ kind: start.kindName })
      const said = (code: string) => start.warnings.flatMap((one) => (one.code === code ? one.message : [])).join()
      // A refund is refused even with `encryption: null`. Any other plain kind is refused beside the definition of its starter.
      expect(thrown + said('job-failed')).toEqual(ABOUT_ENCRYPTION)
      expect(jobs.filter(({ id }) => id !== start.earlierId)).toEqual([])
    },
    async run(run) {
      await run.interrupted(async () => expect(await run.storedText()).not.toContain(SECRET), { isEncrypted: true })
      await run.expectEachOnce()
      expect(await run.storedText()).not.toContain(SECRET)
    },
  },
  purge: {
    async start(start) {
      const { id, erase } = await start.begin()
      await afterRetention(start)
      await start.work()
      expect(start.done).toEqual([id])
      if (start.way.exempt?.erasure === undefined) await start.expectErasedOrListed(erase, id)
    },
    async run(run) {
      await run.interrupted(() => afterRetention(run))
      await run.expectEachOnce()
    },
  },
  pause: {
    async start(start) {
      const paused = { kind: start.kindName }
      const { id } = await start.begin()
      await start.operator.admin.pause(paused, ACT)
      await start.work()
      expect(start.done).toEqual([])
      await start.operator.admin.resume(paused, ACT)
      await start.work()
      expect(start.done).toEqual([id])
    },
    async run(run) {
      const paused = { kind: run.kindName }
      const { begun } = await run.interrupted(() => run.operator.admin.pause(paused, ACT))
      expect({ begun: run.begun, calls: run.done }).toEqual({ begun, calls: [] })
      for (const id of run.ids) expect((await run.store.jobs.find(id))?.failures ?? 0).toBe(run.failuresBefore(id))
      await run.operator.admin.resume(paused, ACT)
      await run.expectEachOnce()
    },
  },
  cancel: {
    async start(start) {
      const { id } = await start.begin()
      expect(await start.operator.admin.cancel({ id }, ACT)).toMatch(/^cancel/)
      await start.work()
      expect(start.done).toEqual([])
    },
    async run(run) {
      const cancelled: string[] = []
      await run.interrupted(async () => {
        const waiting = run.ids.filter((id) => !run.begun.includes(id))
        // The waiting job first: the cancel of the running one frees its place under a limit.
        cancelled.push(...waiting.slice(-1), ...run.begun.slice(0, 1))
        for (const id of cancelled) expect(await run.operator.admin.cancel({ id }, ACT)).toMatch(/^cancel/)
      })
      await run.expectEachOnce(cancelled)
    },
  },
  'early cancel': {
    async start(start) {
      const { id } = await start.begin()
      expect(await start.operator.admin.cancel({ id }, ACT)).toBe('cancelling')
      await start.work()
      expect({ done: start.done, undone: start.undone }).toEqual({ done: [], undone: [id] })
    },
    async run(run) {
      run.compensatesEarly = true
      let id = ''
      await run.interrupted(async () => {
        id = run.ids.findLast((one) => !run.begun.includes(one)) ?? ''
        expect(await run.operator.admin.cancel({ id }, ACT)).toBe('cancelling')
      })
      await run.expectEachOnce([id])
      expect(run.begun).not.toContain(id)
    },
  },
  'cancel of the starter': {
    async start(start) {
      const { id, starter } = await start.begin({ sleeps: true })
      await start.operator.admin.cancel(starter, ACT)
      await start.work(start.caused)
      await start.work()
      expect(start.done).toEqual(start.way.isChild === true ? [] : [id])
    },
    async run(run) {
      const cancel = async () => {
        await run.operator.admin.cancel({ id: run.parentId }, ACT)
        await run.way.settled?.(run)
      }
      const { begun } = await run.interrupted(cancel)
      expect(run.begun).toEqual(begun)
      await run.work()
      expect((await run.store.operations.lookup(run.parentId))?.state).toBe('rejected')
      await run.expectEachOnce(run.ids.filter((id) => !begun.includes(id)))
    },
  },
  timeline: {
    async start(start) {
      const { id, starter } = await start.begin()
      await start.work()
      expect(await start.timelineOf(starter)).toContain(id)
    },
    async run(run) {
      await run.interrupted(() => {})
      await run.expectEachOnce()
      for (const id of run.ids) {
        const { entries } = await run.once.admin.timeline({ id })
        expect(entries).toContainEqual(expect.objectContaining({ id, event: 'succeeded' }))
      }
    },
  },
}

const ALL = Object.keys(GUARDS) as Guard[]
/** The heavy run takes the guards in which the stores differ most. That of the purge erases too. */
const TRIED: Record<'start' | 'run', readonly Guard[]> = {
  start: sized(ALL, ['purge', 'early cancel', 'timeline'], ALL),
  run: sized(ALL, ['pause', 'cancel', 'cancel of the starter'], ALL),
}

/** The optional parts of a store that some cells need. */
type Capability = NonNullable<WayToRun['needs']> | 'linking'

/** A stall of the machine can lead a worker another way. Such a run must obey the guard too, but does not prove its cell. */
const RUNS_MAX = 20

/**
 * @param open - The store of the application, and the same data as the store of an operator.
 * @param lacks - The store has no cells that need one of these.
 */
export function matrixCases(open: () => ConstructorParameters<typeof Scene>, lacks: readonly Capability[] = []): void {
  test(`of the optional parts, the store lacks ${lacks.join(', ') || 'none'}`, async () => {
    const [store] = open()
    const has: Record<Capability, boolean> = {
      claimAlong: store.jobs.claimAlong !== undefined,
      settlePrefetched: store.jobs.settlePrefetched !== undefined,
      linking: (await store.inspector?.())?.linking !== undefined,
    }
    expect(Object.entries(has).flatMap(([name, isThere]) => (isThere ? [] : name))).toEqual(lacks)
  })

  const guardsOfStarts = TRIED.start.filter((guard) => guard !== 'timeline' || !lacks.includes('linking'))
  cells('start', Object.entries(WAYS_TO_START), guardsOfStarts, (guard, way) =>
    GUARDS[guard].start(closing(new Start(open(), way, guard === 'early cancel'))),
  )

  const waysToRun = Object.entries(WAYS_TO_RUN).filter(([, { needs }]) => needs === undefined || !lacks.includes(needs))
  cells('run', waysToRun, TRIED.run, async (guard, way) => {
    for (let runs = 0; runs < RUNS_MAX; runs++) {
      const run = closing(new Run(open(), way))
      await GUARDS[guard].run(run)
      if (!run.hasMissedWay) return
    }
    expect.unreachable(`the worker has taken another way ${RUNS_MAX} times`)
  })
}

function cells<Way extends Row>(
  table: keyof typeof TRIED,
  ways: readonly [string, Way][],
  guards: readonly Guard[],
  check: (guard: Guard, way: Way) => Promise<void>,
): void {
  describe.each(everyNthInCi(2, ways))(`${table}: %s`, (_name, way) => {
    test.each(guards.filter((guard) => way.exempt?.[guard] === undefined))('obeys %s', (guard) => check(guard, way))
  })
}

function closing<One extends Scene>(scene: One): One {
  onTestFinished(() => scene.close())
  return scene
}
