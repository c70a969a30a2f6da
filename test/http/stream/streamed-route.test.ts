/** Streamed responses on every framework: what the first caller gets, and what each retry gets. */
import { describe, expect, test, vi } from 'vitest'
import { Latch } from '../../support/http/latch.ts'
import { down, StreamScene } from './stream-scene.ts'
import { WAYS_TO_STREAM } from './ways-to-stream.ts'

const DEFAULT_MODE = { mode: undefined }

describe.for(WAYS_TO_STREAM)('$name', (way) => {
  test('bytes leave while a step runs, the stream ends after the last step, and a retry gets the whole body', async () => {
    const [call, charge] = [new Latch(), new Latch()]
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      await write('start ')
      await own.model(op, async () => {
        await write('one ')
        await call.wait()
        await write('two ')
      })
      await charge.wait()
      await own.charge(op)
      await write('done')
    })
    const first = await scene.post()
    await first.has('one ')
    expect((await scene.post()).status).toBe(409)
    call.open()
    await first.has('two ')
    charge.open()
    expect([await first.ended, first.text]).toEqual([true, 'start one two done'])
    expect(await scene.place.committed()).toEqual([1])
    const again = await scene.post()
    await again.ended
    expect([again.text, again.headers.get('content-type')]).toEqual([first.text, first.headers.get('content-type')])
    expect([again.headers.get('idempotent-replayed'), scene.calls]).toEqual(['true', 1])
  })

  test('the work goes on after its caller has left', async () => {
    const call = new Latch()
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      await own.model(op, async () => {
        await write('one ')
        await call.wait()
        await write('two')
      })
      await own.charge(op)
    })
    const leave = new AbortController()
    const first = await scene.post(leave.signal)
    await first.has('one ')
    leave.abort()
    expect((await scene.post()).status).toBe(409)
    call.open()
    expect(await scene.answer()).toEqual({ status: 200, text: 'one two' })
    expect([scene.calls, await scene.place.committed()]).toEqual([1, [1]])
  })

  test('a throw between two steps cuts the stream, and the retry has the bytes of every finished step once', async () => {
    vi.spyOn(console, 'error').mockImplementation(() => {})
    const thrown = new Latch()
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      await write('start ')
      await op.memo('greeting', async () => void (await write('memo ')))
      await op.transaction('reserve', async () => void (await write('reserved ')))
      await own.model(op, () => write('call '))
      if (op.attempt === 1) {
        await thrown.wait()
        throw new Error('a bug')
      }
      await own.charge(op)
      await write('done')
    })
    const first = await scene.post()
    await first.has('call ')
    thrown.open()
    expect([await first.ended, await scene.place.committed()]).toEqual([false, []])
    const whole = { status: 200, text: 'start memo reserved call done' }
    expect([await scene.answer(), await scene.answer()]).toEqual([whole, whole])
    expect([scene.calls, await scene.place.committed()]).toEqual([1, [1]])
  })

  test('a call that breaks off halfway cuts its caller, and the stored body has only the repeat', async () => {
    const broken = new Latch()
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      await write('start ')
      await own.model(op, async (call) => {
        await write(`a${call} `)
        if (call === 1) await broken.wait()
        void write(`b${call} `)
        if (call === 1) throw down()
      })
      await write('done')
    })
    const first = await scene.post()
    await first.has('a1 ')
    broken.open()
    expect(await first.ended).toBe(false)
    expect(first.text).not.toContain('a2')
    expect(await scene.answer()).toEqual({ status: 200, text: 'start a2 b2 done' })
  })

  test('a refusal in mid-stream runs the compensation, and retries get its status', async () => {
    vi.spyOn(console, 'error').mockImplementation(() => {})
    const refused = new Latch()
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      await op.transaction('reserve', () => null, { undo: ({ tx }) => own.place.write(tx, -1) })
      await write('start ')
      await own.model(op, async () => {
        await refused.wait()
        throw Object.assign(new Error('no'), { status: 400 })
      })
    })
    const first = await scene.post()
    await first.has('start ')
    refused.open()
    expect(await first.ended).toBe(false)
    expect((await scene.answer()).status).toBe(402)
    expect([scene.calls, await scene.place.committed()]).toEqual([1, [-1]])
  })

  test('a retry learns by its status that a call is unknown', async () => {
    vi.spyOn(console, 'error').mockImplementation(() => {})
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      await write('start ')
      await own.model(op, () => Promise.reject(new Error('cut')), { delivery: 'at-most-once' })
    })
    await scene.answer()
    expect(await scene.answer()).toEqual({ status: 409, text: expect.stringContaining('OUTCOME_UNKNOWN') as string })
    expect(scene.calls).toBe(1)
  })

  test('a default route holds its stream, stores it, and runs once', async () => {
    const scene = await StreamScene.open(
      way,
      async (own, { tx }, write) => {
        await write(`call ${++own.calls} `)
        await own.place.write(tx, 1)
        await write('done')
      },
      DEFAULT_MODE,
    )
    const whole = { status: 200, text: 'call 1 done' }
    expect([await scene.answer(), await scene.answer()]).toEqual([whole, whole])
    expect(await scene.place.committed()).toEqual([1])
    // Nothing in the head of this helper announces a stream.
    expect(scene.warnings.includes('stream-held')).toBe(way.name !== 'stream on Hono')
  })

  test('a default route whose stream throws is rolled back', async () => {
    vi.spyOn(console, 'error').mockImplementation(() => {})
    const scene = await StreamScene.open(
      way,
      async (own, { tx }, write) => {
        await write('start ')
        await own.place.write(tx, ++own.calls)
        if (own.calls === 1) throw new Error('a bug')
      },
      DEFAULT_MODE,
    )
    expect(await scene.fails()).toBe(true)
    expect(await scene.answer()).toEqual({ status: 200, text: 'start ' })
    expect(await scene.place.committed()).toEqual([2])
  })

  test('a stream above the limit is sent and charged, and a retry learns that it is not stored', async () => {
    const line = `${'x'.repeat(49_999)}\n`
    const scene = await StreamScene.open(
      way,
      async (own, { op }, write) => {
        await own.model(op, async () => {
          for (let count = 0; count < 40; count++) await write(line)
        })
        await own.charge(op)
      },
      { responseBytesMax: 100_000 },
    )
    expect((await scene.answer()).text?.length).toBe(40 * line.length)
    expect(await scene.answer()).toEqual({ status: 409, text: expect.stringContaining('RESULT_UNAVAILABLE') as string })
    expect([scene.calls, await scene.place.committed()]).toEqual([1, [1]])
  })
})
