/** The output of jobs, as followers in another process get it. */
import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { OUTPUT_ROW } from '../../../../src/contracts/store/job/output.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import {
  createOnce,
  type FollowEvent,
  found,
  type LiveKind,
  type LiveOnce,
  type LiveOp,
} from '../../../../src/index.ts'
import { DAY_MS } from '../../../../src/shared/time-units.ts'
import type { Place } from '../../../support/books/places.ts'
import { eventually } from '../../../support/eventually.ts'
import { Latch } from '../../../support/http/latch.ts'

type Op = LiveOp<unknown>

export const JOB = { scope: 'acme', key: 'answer-7f3a', payload: null } as const
const ACT = { actor: 'ops@example.com', reason: 'a test' }
const SECRET = 'secret-token'

const failure = (status: number) => Object.assign(new Error('failed'), { status })

export const model = (op: Op, call: () => unknown, name = 'model', options: object = {}): Promise<unknown> =>
  op.effect(name, { request: {}, delivery: 'at-least-once', call, ...options })

/** Each step stores its output before its result, so this writes a row for each value. */
async function inSteps(op: Op, values: readonly unknown[]): Promise<void> {
  for (const [at, value] of values.entries()) await op.memo(`step-${at}`, () => op.emit(value))
}

const numbers = (length: number) => Array.from({ length }, (_, at) => at)

/** Applies the events as an application would. */
export class Follower {
  readonly events: FollowEvent<unknown>[] = []
  readonly done: Promise<void>

  constructor(events: AsyncIterable<FollowEvent<unknown>>) {
    this.done = (async () => {
      for await (const event of events) this.events.push(event)
    })()
  }

  get values(): unknown[] {
    const isReset = (step: unknown, at: number) =>
      this.events.slice(at).some((later) => later.type === 'reset' && later.step === step)
    return this.events.flatMap((event, at) =>
      event.type === 'output' && !isReset(event.step, at) ? [event.value] : [],
    )
  }

  get resets(): unknown[] {
    return this.events.flatMap((event) => (event.type === 'reset' ? [event.step] : []))
  }

  has(value: unknown): Promise<void> {
    return eventually(`the follower has ${String(value)}`, () => this.values.includes(value))
  }

  async ended(): Promise<this> {
    await this.done
    return this
  }
}

export class OutputScene {
  readonly place: Place
  readonly reader: LiveKind<unknown, null, unknown>
  readonly once: LiveOnce<unknown>
  readonly #options: { handler(op: Op): unknown }

  constructor(place: Place, handler: (op: Op) => unknown, options: object = {}) {
    this.place = place
    this.#options = { handler, ...options }
    ;[this.once, this.reader] = this.process()
  }

  process(): [LiveOnce<unknown>, LiveKind<unknown, null, unknown>] {
    const once = createOnce({ store: this.place.connect(), quiet: true })
    onTestFinished(async () => void (await once.stop({ stopTimeoutMs: 0 })))
    return [once, once.define('answer', this.#options) as never]
  }

  /** One attempt, in a process of its own. */
  attempt(): Promise<unknown> {
    return this.process()[1]
      .run(JOB)
      .catch((error: unknown) => error)
  }

  async start(): Promise<Follower> {
    await this.reader.start(JOB)
    return this.follow()
  }

  async storedRows(): Promise<number> {
    const { id } = identify(JOB.scope, JOB.key)
    const [page] = await this.place.connect().jobs.output([{ id, after: OUTPUT_ROW }], 2 ** 30)
    return page?.rows.length ?? 0
  }

  follow(after?: number): Follower {
    return new Follower(this.reader.follow(JOB, { after }))
  }
}

export function outputCases(open: () => Promise<Place>): void {
  const scene = async (handler: (op: Op) => unknown, options?: object) =>
    new OutputScene(await open(), handler, options)

  test('a follower gets each value while the job runs, and then the outcome; a late one gets the same', async () => {
    const slow = new Latch()
    const own = await scene(async (op) => {
      op.emit({ progress: 0 })
      await model(op, async () => {
        op.emit('one')
        await slow.wait()
        op.emit('two\n\u0000')
      })
      await op.memo('count', () => op.emit(undefined))
      return 'whole'
    })
    const live = await own.start()
    void own.attempt()
    await live.has('one')
    slow.open()
    expect((await live.ended()).events).toMatchObject([
      { type: 'output', step: null, value: { progress: 0 } },
      { type: 'output', step: 'model', value: 'one' },
      { type: 'output', step: 'model', value: 'two\n\u0000' },
      { type: 'output', step: 'count', value: null },
      { type: 'end', state: 'succeeded', value: 'whole' },
    ])
    expect((await own.follow().ended()).events).toEqual(live.events)
    const { id } = live.events[1] as { id: number }
    // A follower that resumes has not read the earlier rows, so it may hold values of a step that begins later.
    const reset = { type: 'reset', step: 'count', id: (live.events[3] as { id: number }).id - 1 }
    expect((await own.follow(id).ended()).events).toEqual([live.events[2], reset, ...live.events.slice(3)])
    expect((await own.once.admin.show(JOB))?.steps.map(({ name }) => name)).toEqual(['model', 'count'])
  })

  test('a repeated call takes its values back, and a late follower never sees them', async () => {
    const broken = new Latch()
    let calls = 0
    const own = await scene((op) =>
      model(op, async () => {
        op.emit(`a${++calls}`)
        if (calls > 1) return op.emit('b2')
        await broken.wait()
        throw failure(503)
      }),
    )
    const live = await own.start()
    void own.attempt()
    await live.has('a1')
    const { id } = live.events[0] as { id: number }
    broken.open()
    await live.done
    expect([live.values, live.resets]).toEqual([['a2', 'b2'], ['model']])
    expect((await own.follow().ended()).events.map(({ type }) => type)).toEqual(['output', 'output', 'end'])
    expect((await own.follow(id).ended()).resets).toEqual(['model'])
  })

  test('a refused call takes its values back before the fallback emits', async () => {
    const refused = new Latch()
    const own = await scene(async (op) => {
      const first = async () => {
        op.emit('first')
        await refused.wait()
        return new Response(null, { status: 400 })
      }
      await model(op, first).catch(() => model(op, () => op.emit('second'), 'fallback'))
    })
    const live = await own.start()
    void own.attempt()
    await live.has('first')
    refused.open()
    expect((await live.ended()).events.map(({ type }) => type)).toEqual(['output', 'reset', 'output', 'end'])
    expect(live.values).toEqual(['second'])
  })

  test('a replaced owner emits nothing, and its values go although the repeated call emits none', async () => {
    const [frozen, woken] = [new Latch(), new Latch()]
    const own = await scene(async (op) => {
      await model(op, () => op.emit('kept'), 'before')
      await model(op, async () => {
        if (op.attempt > 1) return await woken.wait()
        op.emit('early')
        await frozen.wait()
        op.emit('late')
      })
      await model(op, () => op.emit('next'), 'after')
    })
    const live = await own.start()
    const first = own.attempt()
    await live.has('early')
    await own.place.advance(120_000)
    void own.attempt()
    await woken.reached
    frozen.open()
    expect(await first).toMatchObject({ code: 'LEASE_LOST' })
    woken.open()
    await live.done
    expect([live.values, live.resets]).toEqual([['kept', 'next'], ['model']])
  })

  test('the values of a replayed handler are not given twice, unless they have changed', async () => {
    for (const changes of [false, true]) {
      const own = await scene(async (op) => {
        op.emit('started')
        op.emit(changes ? `attempt ${op.attempt}` : 'again')
        await model(op, () => op.emit('token'))
        if (op.attempt === 1) throw new Error('a bug')
        op.emit('finished')
      })
      const live = await own.start()
      await own.attempt()
      await live.has('token')
      await own.place.advance(600_000)
      await own.attempt()
      await live.done
      expect([live.values, live.resets]).toEqual(
        changes
          ? [['token', 'started', 'attempt 2', 'finished'], [null]]
          : [['started', 'again', 'token', 'finished'], []],
      )
    }
  })

  test('each look of a wait replaces the progress of the one before', async () => {
    let looks = 0
    const own = await scene((op) => op.waitUntil('all', () => (op.emit(++looks), looks === 2), { timeoutMs: DAY_MS }))
    const live = await own.start()
    await own.attempt()
    await live.has(1)
    await own.place.advance(600_000)
    await own.attempt()
    expect((await live.ended()).values).toEqual([2])
  })

  test('a cancel takes back the running call, and the compensation can emit', async () => {
    const own = await scene(async (op) => {
      await op.transaction('reserve', () => null)
      op.onRejected('refund', () => op.emit('refunded'))
      await model(op, () => (op.emit('half'), new Promise(() => {})))
    })
    const live = await own.start()
    const [once, kind] = own.process()
    await once.work()
    await live.has('half')
    await kind.cancel(JOB)
    await own.place.advance(120_000)
    expect((await live.ended()).values).toEqual(['refunded'])
    expect(live.events.at(-1)).toEqual({ type: 'end', state: 'rejected', rejection: { code: 'CANCELLED' } })
  })

  test("an operator's outcome takes back the values of a crashed call", async () => {
    const own = await scene((op) => model(op, () => (op.emit('half'), new Promise(() => {}))))
    const live = await own.start()
    void own.attempt()
    await live.has('half')
    expect(await own.once.admin.show(JOB, { data: true, ...ACT })).toMatchObject({ output: { latest: '"half"' } })
    expect((await own.once.admin.show(JOB))?.output).toEqual({ atMs: expect.any(Number) as number })
    await own.place.advance(120_000)
    await own.once.admin.resolve(JOB, found('by hand'), ACT)
    expect((await live.ended()).values).toEqual([])
  })

  test('a follower of a parked job gets an error, and can follow it again after the redrive', async () => {
    let isMended = false
    const own = await scene((op) => (op.emit('started'), isMended || Promise.reject(new Error('a bug'))), {
      failuresMax: 1,
    })
    const live = await own.start()
    await Promise.all([expect(live.done).rejects.toMatchObject({ code: 'OPERATION_PARKED' }), own.attempt()])
    isMended = true
    await own.once.admin.redrive(JOB, ACT)
    const again = own.follow()
    await own.attempt()
    expect((await again.ended()).values).toEqual(['started'])
  })

  test('output is encrypted with its kind, and not readable with other keys', async () => {
    const keys = () => ({ encryption: { current: 'a', keys: { a: randomBytes(32) } } })
    const own = await scene((op) => op.emit(SECRET), keys())
    await own.attempt()
    expect([(await own.follow().ended()).values, await own.place.cellsWith(SECRET)]).toEqual([[SECRET], []])
    await expect(new OutputScene(own.place, () => {}).follow().done).rejects.toMatchObject({ code: 'SECRET_MISSING' })
  })

  test.for(['erase', 'purge'])('%s removes the output', async (how) => {
    const own = await scene((op) => op.emit(SECRET))
    await own.attempt()
    expect(await own.place.cellsWith(SECRET)).not.toEqual([])
    if (how === 'erase') await own.once.admin.erase({ scope: JOB.scope }, ACT)
    else await own.place.advance(400 * DAY_MS).then(() => own.once.admin.purge())
    expect(await own.place.cellsWith(SECRET)).toEqual([])
    const following = own.follow()
    if (how === 'erase') expect((await following.ended()).events).toMatchObject([{ type: 'end', isUnavailable: true }])
    else await expect(following.done).rejects.toMatchObject({ code: 'RESULT_UNAVAILABLE' })
  })

  test.for(['plain', 'encrypted'])('the %s rows of a finished job are merged, and each id stays valid', async (how) => {
    const last = new Latch()
    const own = await scene(
      async (op) => {
        await inSteps(op, numbers(12))
        await last.wait()
      },
      how === 'plain' ? {} : { encryption: { current: 'a', keys: { a: randomBytes(32) } } },
    )
    const live = await own.start()
    const attempt = own.attempt()
    await live.has(11)
    expect(await own.storedRows()).toBeGreaterThanOrEqual(12)
    last.open()
    await Promise.all([attempt, live.done])
    expect(await own.storedRows()).toBe(1)
    expect((await own.follow().ended()).events).toEqual(live.events)
    const ids = live.events.flatMap((event) => (event.type === 'output' ? event.id : []))
    const resumed = await Promise.all(ids.map((id) => own.follow(id).ended()))
    expect(resumed.map(({ values }) => values)).toEqual(numbers(12).map((at) => numbers(12).slice(at + 1)))
  })

  test('a merge does not bring back output that was erased after the merge had read it', async () => {
    const place = await open()
    const store = place.connect()
    const merge = store.jobs.mergeOutput.bind(store.jobs)
    const secrets = numbers(8).map(() => SECRET)
    const own = new OutputScene({ ...place, connect: () => store }, (op) => inSteps(op, secrets))
    const merges = vi.spyOn(store.jobs, 'mergeOutput').mockImplementation(async (id, first, row) => {
      await own.once.admin.erase({ scope: JOB.scope }, ACT)
      await merge(id, first, row)
    })
    await own.attempt()
    expect(merges.mock.calls[0]?.[2].result).toContain(SECRET)
    expect(merges.mock.settledResults).toMatchObject([{ type: 'fulfilled' }])
    expect(await place.cellsWith(SECRET)).toEqual([])
  })

  test('a follower that rests while its rows are merged gets each value once', async () => {
    const rest = new Latch()
    const own = await scene(async (op) => {
      await model(op, () => op.emit('first'))
      await rest.wait()
      await inSteps(op, numbers(8))
    })
    await own.reader.start(JOB)
    const attempt = own.attempt()
    const events = own.reader.follow(JOB)[Symbol.asyncIterator]()
    expect(await events.next()).toMatchObject({ value: { value: 'first' } })
    rest.open()
    await attempt
    expect(await own.storedRows()).toBe(1)
    const later = await new Follower({ [Symbol.asyncIterator]: () => events }).ended()
    expect([later.values, later.events.length]).toEqual([numbers(8), 9])
  })

  test('a long output is read in pages, and a follower that lacks nothing reads one row', async () => {
    const place = await open()
    const store = place.connect()
    const values = numbers(10_000).map((at) => `${at} ${'x'.repeat(100)}`)
    const own = new OutputScene({ ...place, connect: () => store }, (op) =>
      model(op, () => values.forEach((one) => op.emit(one))),
    )
    await own.attempt()
    const reads = vi.spyOn(store.jobs, 'output')
    const largestRead = () =>
      Math.max(...reads.mock.settledResults.map(({ value }) => JSON.stringify(value as unknown).length))
    const { events } = await own.follow().ended()
    expect(events.flatMap((event) => (event.type === 'output' ? [event.value] : []))).toEqual(values)
    expect(largestRead()).toBeLessThan(320_000)
    reads.mockClear()
    const again = await own.follow((events.at(-2) as { id: number }).id).ended()
    expect([again.events.length, reads.mock.calls.length]).toEqual([1, 1])
    expect(largestRead()).toBeLessThan(40_000)
  })

  test('a burst takes few writes, and a thousand followers share their reads', async () => {
    const place = await open()
    const store = place.connect()
    const [writes, reads, lookups] = [
      vi.spyOn(store.jobs, 'writeStep'),
      vi.spyOn(store.jobs, 'output'),
      vi.spyOn(store.operations, 'lookup'),
    ]
    const values = Array.from({ length: 100 }, (_, at) => at)
    const own = new OutputScene({ ...place, connect: () => store }, (op) =>
      model(op, () => values.forEach((one) => op.emit(one))),
    )
    await own.attempt()
    lookups.mockClear()
    const followers = await Promise.all(Array.from({ length: 1_000 }, () => own.follow().ended()))
    expect(new Set(followers.map(({ events }) => events.length))).toEqual(new Set([101]))
    expect([writes, reads, lookups].map(({ mock }) => mock.calls.length)).toEqual([2, 1, 1])
  })
}
