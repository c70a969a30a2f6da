/** The output of jobs and of streamed routes, and the rounds of a loop, since release 0.7.0. */
import { expect, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import type { LiveOnce, LiveOp } from '../../src/index.ts'
import { Follower, model } from '../domain/job/output/output.cases.ts'
import { ACT, again, DAY_MS, jobOf, named, post, scope } from './shop.ts'

type Op = LiveOp<unknown>

export function outputCases(by: () => LiveOnce<unknown>, suffix: string): void {
  function followed(name: string, handler: (op: Op) => unknown) {
    const job = jobOf(by(), name + suffix, handler)
    return { ...job, follow: (after?: number) => new Follower(job.kind.follow(named(name + suffix), { after })) }
  }

  test('a follower of a finished job gets its output without the values of a refused call, and can resume', async () => {
    const { follow } = followed('answered', again)
    const { events } = await follow().ended()
    expect(events).toMatchObject([
      { step: null, value: { model: 'first' } },
      { step: 'second', value: 'one' },
      { step: 'second', value: 'two' },
      { step: 'second', value: 'three' },
      { type: 'end', value: 'whole' },
    ])
    expect((await follow((events[1] as { id: number }).id).ended()).events).toEqual(events.slice(2))
  })

  test('a job that waits in the middle of its output continues it, and no value comes twice', async () => {
    const { kind, work, follow } = followed('answering', async (op) => {
      op.emit('started')
      await model(op, again, 'draft', { request: null })
      await op.waitFor('approved', { timeoutMs: DAY_MS })
      await model(op, () => op.emit('three'), 'final')
    })
    const live = follow()
    await live.has('two')
    await kind.signal(named(kind.name), 'approved', true)
    expect(await work()).toBe('succeeded')
    expect([(await live.ended()).values, live.resets]).toEqual([['started', 'one', 'two', 'three'], []])
  })

  test("the repeat of a killed worker's call takes its values back", async () => {
    const { work, follow } = followed('interrupted', async (op) => {
      await model(op, again, 'before', { request: null })
      await model(op, () => op.emit('whole'), 'model', { request: null })
    })
    const live = follow()
    await live.has('half')
    expect(await work()).toBe('succeeded')
    expect([(await live.ended()).values, live.resets]).toEqual([['kept', 'whole'], ['model']])
  })

  /** Three rounds are stored, so only the fourth may run. */
  const fourRounds = (undone: number[]) => async (op: Op) => {
    const results: unknown[] = []
    for (const round of [1, 2, 3, 4]) {
      const ask = () => (op.emit('answer 4'), 40)
      const undo = (_: unknown, held: number) => void undone.push(held)
      results.push(await op.transaction('hold', round === 4 ? () => 4 : again, { undo }))
      results.push(await model(op, round === 4 ? ask : again, 'ask', { request: null }))
      await op.sleep('rest', 0)
    }
    return results
  }

  test('a job in a loop replays its rounds with their output, and runs the next one', async () => {
    const { work, outcome, follow } = followed('rounds', fourRounds([]))
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: [1, 10, 2, 20, 3, 30, 4, 40] }])
    expect((await follow().ended()).values).toEqual(['answer 1', 'answer 2', 'answer 3', 'answer 4'])
  })

  test('a cancel undoes each stored round of a loop, the last one first', async () => {
    const undone: number[] = []
    const { kind, work } = followed('undone-rounds', fourRounds(undone))
    await by().admin.cancel(named(kind.name), ACT)
    expect([await work(), undone]).toEqual(['rejected', [3, 2, 1]])
  })

  function retry(name: string): Promise<Response> {
    const path = `/${name}${suffix}`
    const route = idempotency(by(), { scope, operation: `POST ${path}`, mode: 'run' }, (_request, { op }) => {
      const start = async (body: ReadableStreamDefaultController<Uint8Array>) => {
        await model(op, again, 'model', { request: null })
        await op.memo('rest', () => body.enqueue(Buffer.from('and the rest')))
        body.close()
      }
      return new Response(new ReadableStream({ start }), { headers: { 'content-type': 'text/plain' } })
    })
    return route(post(path, `key of ${path}`))
  }

  test('the retry of a broken stream gets the stored bytes of its finished step, and then the rest', async () => {
    expect(await (await retry('streamed')).text()).toBe('the first part, and the rest')
  })

  test('the retry of a stream whose body is incomplete gets none of it', async () => {
    const response = await retry('incomplete')
    expect([response.status, await response.json()]).toMatchObject([409, { code: 'RESULT_UNAVAILABLE' }])
  })
}
