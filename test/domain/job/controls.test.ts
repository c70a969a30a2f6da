/** The backoff of a kind, and the facts that a handler sees. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { empty } from '../../support/tables.ts'

const DAY_MS = 86_400_000
const reference = { scope: ['acme', 'reports'], key: 'november' }
const job = { ...reference, payload: null }

let setup: JobSetup
const open = () => createOnce({ store: postgres(setup.admin), quiet: true })

beforeAll(async () => {
  setup = await openJobs()
})
beforeEach(() => empty(setup.admin))
afterAll(() => setup.close())

test('a failed job waits for the backoff of its kind, which may be days', async () => {
  const once = open()
  const backoff = { minMs: 3 * DAY_MS }
  const kind = once.define('report', { backoff, handler: () => Promise.reject(new Error('down')) })
  await expect(kind.run(job)).rejects.toThrow('down')
  expect(Math.round(((await once.admin.show(reference))?.unfinished?.dueInMs ?? 0) / DAY_MS)).toBe(3)
})

test.each([{ minMs: 0 }, { maxMs: 31 * DAY_MS }, { minMs: 5_000, maxMs: 4_000 }])(
  'a kind refuses the backoff %j',
  (backoff) => {
    expect(() => open().define('report', { backoff, handler: () => {} })).toThrow(/backoff\.m..Ms/)
  },
)

test.each(['a worker', 'a caller'])('%s counts failures and crashes as attempts, and no stop', async (who) => {
  const seen: unknown[] = []
  for (const end of ['fails', 'stops', 'crashes', 'succeeds']) {
    const once = open()
    const { promise: isRunning, resolve: reached } = Promise.withResolvers<void>()
    const kind = once.define('report', {
      backoff: { minMs: DAY_MS },
      handler: async ({ id, scope, attempt, signal }) => {
        seen.push([id, scope, attempt])
        reached()
        if (end === 'fails') throw new Error('down')
        if (end !== 'succeeds') await new Promise((_resolve, reject) => signal.addEventListener('abort', reject))
      },
    })
    const worker = once.worker({ kinds: [kind], stopTimeoutMs: 0 })
    const working = who === 'a worker' ? kind.start(job).then(() => worker.start()) : kind.run(job).catch(() => {})
    await isRunning
    const isLeft = async () => ((await once.admin.show(reference))?.unfinished?.leaseLeftMs ?? null) === null
    if (end === 'fails' || end === 'succeeds') await eventually('the attempt has ended', isLeft)
    await Promise.all([worker.stop(), once.stop({ stopTimeoutMs: 0 }), working])
    await eventually('the job is given back', isLeft)
    // A crash leaves its claim counted.
    if (end === 'crashes') await setup.admin.query('update effectively_once.operation set claims = claims + 1')
    await setup.advance(2 * DAY_MS)
  }
  const id = (await open().admin.show(reference))?.id
  expect(seen).toEqual([1, 2, 2, 3].map((attempt) => [id, reference.scope, attempt]))
})
