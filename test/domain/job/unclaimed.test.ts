/** Jobs of a kind or version that was left out of a deployment. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { WorkerEvent } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

test('I11: a worker reports overdue jobs without a handler, and not jobs that have only just become due', async () => {
  const once = setup.once()
  const define = (name: string, version: number) => once.define(name, { version, handler: () => null })
  const job = { scope: 'unclaimed', payload: null }
  await define('invoice', 1).start({ ...job, key: 'former version' })
  await define('renamed', 1).start({ ...job, key: 'former name' })
  await setup.advance(120_000)
  await define('fresh', 1).start({ ...job, key: 'another worker is about to take it' })
  const events: WorkerEvent[] = []
  const worker = once.worker({ kinds: [define('invoice', 2)], pollMs: 20, onEvent: (event) => events.push(event) })
  await worker.start()
  await eventually('it was told', () => events.length >= 2)
  await worker.stop()
  const told = events.map((event) => (event.event === 'unclaimed' ? `${event.kind} ${event.version}` : event.event))
  expect(told.toSorted()).toEqual(['invoice 1', 'renamed 1'])
})
