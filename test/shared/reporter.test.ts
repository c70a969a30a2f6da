/** Warnings: one line on the console for each cause, an event with `onEvent`, nothing with `quiet`. */
import { describe, expect, test } from 'vitest'
import { createOnce, type Warning } from '../../src/index.ts'
import { Reporter } from '../../src/shared/reporter.ts'
import { memory } from '../../tools/testing/index.ts'
import { consoleLines } from '../support/console-lines.ts'

const lines = consoleLines()

describe('a reporter', () => {
  test('writes one line for each cause, however often it is met', () => {
    const reporter = new Reporter()
    for (const about of ['a', 'b', 'a']) reporter.report('middleware-order', `route ${about} has no scope`, about)
    reporter.report('weak-key', 'route a has no scope')
    expect(lines).toEqual([
      'effectively-once: route a has no scope',
      'effectively-once: route b has no scope',
      'effectively-once: route a has no scope',
    ])
  })

  test('keeps a message on one line of bounded length', () => {
    new Reporter().report('middleware-order', `a\r\nforged\u2028line\u001b[31m${'x'.repeat(5_000)}`)
    expect(lines).toHaveLength(1)
    expect(lines[0]).toMatch(/^effectively-once: a forged line \[31mx+\.\.\.$/)
    expect(lines[0]?.length).toBeLessThan(1_100)
  })

  test('says when it stops reporting a code, and still reports other codes', () => {
    const reporter = new Reporter()
    for (let n = 0; n < 5_000; n++) reporter.report('middleware-order', `cause ${n}`)
    reporter.report('weak-key', 'another mistake')
    expect(lines.slice(49)).toEqual([
      'effectively-once: cause 49 (further warnings "middleware-order" are left out)',
      'effectively-once: another mistake',
    ])
  })
})

describe('createOnce', () => {
  const weak = { scope: 'shop', key: '1', payload: null }

  test('onEvent gets the warnings, and the console gets those for which it throws', async () => {
    const events: Warning[] = []
    const listens = createOnce({
      store: memory(),
      onEvent: (event) => {
        events.push(event)
        throw new Error('a broken listener')
      },
    })
    expect(await listens.transaction(weak, () => 1)).toMatchObject({ value: 1 })
    expect(events).toMatchObject([{ event: 'warning', code: 'weak-key' }])
    expect(JSON.parse(JSON.stringify(events))).toEqual(events)
    await createOnce({ store: memory(), quiet: true }).transaction(weak, () => 1)
    expect(lines).toEqual([
      expect.stringContaining('onEvent of createOnce threw'),
      expect.stringContaining('A key in the scope'),
    ])
  })

  test('wrong values of onEvent and quiet are named', () => {
    expect(() => createOnce({ store: memory(), onEvent: 'log' as never })).toThrow('onEvent')
    expect(() => createOnce({ store: memory(), quiet: 'yes' as never })).toThrow('quiet')
  })
})
