/** The stream of events: subscribers, the diagnostics channel and activities. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { createOnce, type OnceEvent } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'

function setUp() {
  const warnings: string[] = []
  const once = createOnce({ store: memory(), onEvent: ({ code }) => warnings.push(code) })
  const { reporter } = engineOf('test', once)
  const events: OnceEvent[] = []
  return { once, reporter, stream: reporter.events, warnings, events, record: (event: OnceEvent) => events.push(event) }
}

test('a subscriber gets warnings without taking them from onEvent, until it unsubscribes', () => {
  const { once, reporter, warnings, events, record } = setUp()
  const stop = once.subscribe(record)
  reporter.report('no-worker', 'a sentence')
  stop()
  reporter.report('no-relay', 'a sentence')
  expect(events).toEqual([{ event: 'warning.raised', name: 'no-worker', count: 1, atMs: expect.any(Number) }])
  expect(warnings).toEqual(['no-worker', 'no-relay'])
})

test('the end of a failure has the code of that failure as its name', () => {
  const { once, reporter, warnings, events, record } = setUp()
  once.subscribe(record)
  reporter.failed('relay-broker', 'it is away')
  reporter.recovered('relay-broker', 'it is back')
  expect(events.map(({ event, name }) => `${event} ${name}`)).toEqual([
    'warning.raised relay-broker',
    'warning.recovered relay-broker',
  ])
  expect(warnings).toEqual(['relay-broker', 'recovered'])
})

test('a subscriber that throws is reported once, and the others get every event', () => {
  const { once, stream, warnings, events, record } = setUp()
  once.subscribe(() => {
    throw new Error('broken')
  })
  once.subscribe(record)
  for (const name of ['a', 'b']) stream.emit('job.parked', name)
  expect(events.filter(({ event }) => event === 'job.parked').map(({ name }) => name)).toEqual(['a', 'b'])
  expect(warnings).toEqual(['callback-failed'])
})

test('the diagnostics channel gets the events without a subscriber of once', () => {
  const { stream, events, record } = setUp()
  const listener = (event: unknown) => record(event as OnceEvent)
  subscribe('effectively-once', listener)
  onTestFinished(() => void unsubscribe('effectively-once', listener))
  stream.emit('job.parked', 'charge')
  expect(events).toMatchObject([{ event: 'job.parked', name: 'charge' }])
})

test('a listener that changes its event changes it for no other listener, exporter or span', () => {
  const { once, stream, warnings, events, record } = setUp()
  const change = (event: unknown) => {
    const { identity } = Object.assign(event as { identity: { key: string; scope: string[] } }, { name: 'changed' })
    identity.key = 'changed'
    identity.scope.push('changed')
  }
  once.subscribe(change)
  subscribe('effectively-once', change)
  onTestFinished(() => void unsubscribe('effectively-once', change))
  once.subscribe(record)
  stream.subscribe(record)
  stream.tracer = { start: () => ({ run: (work) => work(), end: record }), carrier: () => undefined }
  stream.begin('job', 'charge', { identity: { key: 'k', scope: ['shop'] } })?.end('succeeded')
  const unchanged = { name: 'charge', identity: { key: 'k', scope: ['shop'] } }
  expect(events).toMatchObject([unchanged, unchanged, unchanged])
  expect(warnings).toEqual([])
})

test('an activity exists only while the stream is heard, and ends once', () => {
  const { once, stream, events, record } = setUp()
  expect(stream.begin('job', 'charge')).toBeUndefined()
  once.subscribe(record)
  const activity = stream.begin('job', 'charge', { attempt: 2 })
  activity?.end('failed', { reason: 'TOO_BUSY' })
  activity?.end('succeeded')
  expect(events).toMatchObject([
    { event: 'job.failed', attempt: 2, reason: 'TOO_BUSY', durationMs: expect.any(Number) },
  ])
})

test('subscribe refuses anything but a function', () => {
  expect(() => setUp().once.subscribe({} as never)).toThrow('once.subscribe takes a function')
})
