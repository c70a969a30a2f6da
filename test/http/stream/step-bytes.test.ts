/** Which step has written which bytes, where that is hard to tell, and what is stored of them. */
import { randomBytes } from 'node:crypto'
import http2 from 'node:http2'
import type { AddressInfo } from 'node:net'
import { PassThrough, pipeline } from 'node:stream'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/node/index.ts'
import { found } from '../../../src/index.ts'
import { DAY_MS } from '../../../src/shared/time-units.ts'
import { inMemory, onPostgres } from '../../support/books/places.ts'
import { eventually } from '../../support/eventually.ts'
import { Latch } from '../../support/http/latch.ts'
import { down, StreamScene } from './stream-scene.ts'
import { EVENTS, guarded, serving, WAYS_TO_STREAM, type WayToStream } from './ways-to-stream.ts'

const wayOf = (name: string) => WAYS_TO_STREAM.find((way) => way.name === name) as WayToStream
const [NODE, HONO] = [wayOf('node:http'), wayOf('streamSSE on Hono')]
const UNAVAILABLE = { status: 409, text: expect.stringContaining('RESULT_UNAVAILABLE') as string }

function failFirst({ attempt }: { readonly attempt: number }): void {
  vi.spyOn(console, 'error').mockImplementation(() => {})
  if (attempt === 1) throw new Error('a bug')
}

describe.for([NODE, HONO])('$name', (way) => {
  test('a call that reconcile finds without writing leaves no body with a hole', async () => {
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      const half = async () => {
        await write('half ')
        throw new Error('cut')
      }
      await own.model(op, half, { delivery: 'reconciled', reconcile: () => found(null) })
      await own.charge(op)
    })
    await scene.answer()
    expect([await scene.answer(), await scene.place.committed()]).toEqual([UNAVAILABLE, [1]])
  })

  test('the bytes that reconcile writes take the place of the broken call', async () => {
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      const half = async () => {
        await write('half ')
        throw new Error('cut')
      }
      const reconcile = async () => found(void (await write('whole')))
      await own.model(op, half, { delivery: 'reconciled', reconcile })
    })
    await scene.answer()
    expect(await scene.answer()).toEqual({ status: 200, text: 'whole' })
  })

  test('steps that write side by side are replayed if their bytes can be told apart, and otherwise not at all', async () => {
    const scene = await StreamScene.open(way, async (own, { op }, write) => {
      const both = new Latch()
      const first = own.model(op, () => both.wait().then(() => write('a ')), {}, 'a')
      const second = own.model(op, () => both.reached.then(() => write('b ')).then(both.open), {}, 'b')
      await Promise.all([first, second])
      failFirst(op)
    })
    expect(await scene.fails()).toBe(true)
    expect(await scene.answer()).toEqual(way.hasContext ? { status: 200, text: 'a b ' } : UNAVAILABLE)
    expect(scene.calls).toBe(2)
  })

  test('a heartbeat during a failed call does not cut the caller', async () => {
    const scene = await StreamScene.open(way, (own, { op }, write) =>
      own.model(op, async (call) => {
        await write(': ping\n\n')
        if (call === 1) throw down()
        await write('data: 1\n\n')
      }),
    )
    expect(await scene.answer()).toEqual({ status: 200, text: ': ping\n\n: ping\n\ndata: 1\n\n' })
  })

  test('a call that goes on writing after its time-out is in no stored body', async () => {
    vi.spyOn(console, 'error').mockImplementation(() => {})
    const [late, written] = [new Latch(), new Latch()]
    const scene = await StreamScene.open(way, (own, { op }, write) => {
      const answer = async (call: number) => {
        await write(`a${call} `)
        if (call === 1) await late.wait()
        else if (call === 2) late.open()
        if (call === 2) await written.wait()
        await write(`b${call} `)
        written.open()
      }
      return own.model(op, answer, { timeoutMs: own.calls === 0 ? 2_000 : 60_000 })
    })
    expect(await scene.fails()).toBe(true)
    expect(await scene.answer()).toEqual(way.hasContext ? { status: 200, text: 'a2 b2 ' } : UNAVAILABLE)
  })

  test('with keepResponse: false the bytes of a step are not stored', async () => {
    const scene = await StreamScene.open(way, (own, { op }, write) => own.model(op, () => write('secret')), {
      keepResponse: false,
    })
    expect(await scene.answer()).toEqual({ status: 200, text: 'secret' })
    expect(await scene.place.cellsWith(btoa('secret'))).toEqual([])
  })
})

test('a call may write the head and the end: later steps run, and a repeat and a retry write both again', async () => {
  const scene = new StreamScene(await inMemory())
  const listener = idempotency(scene.once, guarded({ mode: 'run' }), async (_request, response, { op }) => {
    await scene.model(op, (call) => {
      response.writeHead(201, EVENTS).end(`call ${call}`)
      if (call === 1) throw down()
    })
    failFirst(op)
    await scene.charge(op)
  })
  const served = await serving(listener)
  onTestFinished(() => served.close())
  scene.port = served.port
  expect(await scene.fails()).toBe(true)
  const retry = await scene.post()
  expect([await retry.ended, retry.status, retry.text]).toEqual([true, 201, 'call 2'])
  expect([retry.headers.get('content-type'), await scene.place.committed()]).toEqual([EVENTS['content-type'], [1]])
})

test('a call that ends after its stream was destroyed leaves no body with a hole', async () => {
  const [scene, destroyed] = [new StreamScene(await inMemory()), new Latch()]
  const listener = idempotency(scene.once, guarded({ mode: 'run' }), async (_request, response, { op }) => {
    const source = new PassThrough()
    pipeline(source.once('close', destroyed.open), response, () => {})
    source.write('start ')
    await scene.model(op, async () => {
      source.destroy()
      await destroyed.wait()
      source.write('unseen')
    })
    source.end()
  })
  const served = await serving(listener)
  onTestFinished(() => served.close())
  scene.port = served.port
  expect(await scene.fails()).toBe(true)
  expect([await scene.answer(), scene.calls]).toEqual([UNAVAILABLE, 1])
})

test('HTTP/2 reports a stream that is not recorded as an error', async () => {
  const [scene, thrown] = [new StreamScene(await inMemory()), new Latch()]
  const listener = idempotency(scene.once, guarded({ mode: 'run' }), async (_request, response) => {
    response.write('start')
    await thrown.wait()
    throw new Error('a bug')
  })
  const server = http2.createServer(listener as never)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const session = http2.connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => void (session.destroy(), server.close()))
  const request = session.request({ ':method': 'POST', 'idempotency-key': scene.key }).end()
  request.on('error', () => {}).once('data', thrown.open)
  await new Promise((resolve) => request.once('close', resolve))
  expect(request.rstCode).toBe(http2.constants.NGHTTP2_INTERNAL_ERROR)
})

test('a stream may outlast the default time limit of its route, but not one that is set', async () => {
  for (const timeoutMs of [undefined, 60_000]) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true })
    onTestFinished(() => void vi.useRealTimers())
    const slow = new Latch()
    const scene = await StreamScene.open(NODE, (_own, _context, write) => (write('start'), slow.wait()), { timeoutMs })
    const first = await scene.post()
    await first.has('start')
    await vi.advanceTimersByTimeAsync(61_000)
    slow.open()
    expect(await first.ended).toBe(timeoutMs === undefined)
    vi.useRealTimers()
  }
})

describe.for([
  ['memory', inMemory],
  ['PostgreSQL', async () => await (await onPostgres({ isGuarded: true }))()],
] as const)('on %s', ([, open]) => {
  const secret = 'secret-token'
  const work: Parameters<typeof StreamScene.open>[1] = async (own, { op }, write) => {
    await op.transaction('reserve', async () => void (await write(secret)))
    await own.model(op, () => write(secret))
    failFirst(op)
  }

  test('the bytes of steps are encrypted with the route', async () => {
    const encryption = { current: 'a', keys: { a: randomBytes(32) } }
    const scene = await StreamScene.open(NODE, work, { encryption }, await open())
    expect(await scene.fails()).toBe(true)
    expect(await scene.place.cellsWith(btoa(secret))).toEqual([])
    expect(await scene.answer()).toEqual({ status: 200, text: secret + secret })
  })

  test('the bytes of steps expire with the response', async () => {
    const scene = await StreamScene.open(NODE, work, {}, await open())
    await eventually('the operation succeeds', async () => !(await scene.fails()))
    expect(await scene.place.cellsWith(btoa(secret))).not.toEqual([])
    await scene.place.advance(3 * DAY_MS)
    await scene.once.admin.purge()
    expect([await scene.place.cellsWith(btoa(secret)), await scene.answer()]).toEqual([[], UNAVAILABLE])
  })
})
