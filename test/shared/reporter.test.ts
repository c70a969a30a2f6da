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
    for (const about of ['a', 'b', 'a']) reporter.report('scope-of-nobody', `route ${about} has no scope`, about)
    reporter.report('weak-key', 'route a has no scope')
    expect(lines).toEqual([
      'effectively-once: route a has no scope',
      'effectively-once: route b has no scope',
      'effectively-once: route a has no scope',
    ])
  })

  test('keeps a message on one line of bounded length', () => {
    new Reporter().report('scope-of-nobody', `a\r\nforged\u2028line\u001b[31m${'x'.repeat(5_000)}`)
    expect(lines).toHaveLength(1)
    expect(lines[0]).toMatch(/^effectively-once: a forged line \[31mx+\.\.\.$/)
    expect(lines[0]?.length).toBeLessThan(1_100)
  })

  test('says when it stops reporting a code, and still reports other codes', () => {
    const reporter = new Reporter()
    for (let n = 0; n < 5_000; n++) reporter.report('scope-of-nobody', `cause ${n}`)
    reporter.report('weak-key', 'another mistake')
    expect(lines.slice(49)).toEqual([
      'effectively-once: cause 49 (further warnings "scope-of-nobody" are left out)',
      'effectively-once: another mistake',
    ])
  })
})

describe('createOnce', () => {
  const nobody = { scope: ['shop', `user:${String(undefined)}`], key: 'k', payload: null }

  test.each([
    ['undefined', 'undefined'],
    ['null in a template', 'tenant-null'],
    ['an object', '[object Object]'],
    ['not a number', 'NaN'],
  ])('a scope made of %s is reported', async (_what, part) => {
    const once = createOnce({ store: memory(), identify: true })
    await once.transaction({ scope: ['shop', part], key: 'k', payload: null }, () => 1)
    await once.transaction({ scope: ['shop', part], key: 'l', payload: null }, () => 1)
    expect(lines).toHaveLength(1)
    expect(lines[0]).toContain(`["shop","${part}"]`)
  })

  test('a scope of real names is not reported', async () => {
    const once = createOnce({ store: memory() })
    for (const part of ['nullable', 'Annan', 'undefined2', 'POST /orders/:id']) {
      await once.transaction({ scope: ['shop', part], key: 'k', payload: null }, () => 1)
    }
    expect(lines).toEqual([])
  })

  test('onEvent gets the warnings, and the console gets those for which it throws', async () => {
    const events: Warning[] = []
    const listens = createOnce({
      store: memory(),
      onEvent: (event) => {
        events.push(event)
        throw new Error('a broken listener')
      },
    })
    expect(await listens.transaction(nobody, () => 1)).toMatchObject({ value: 1 })
    expect(events).toMatchObject([{ kind: 'warning', code: 'scope-of-nobody' }])
    expect(JSON.parse(JSON.stringify(events))).toEqual(events)
    await createOnce({ store: memory(), quiet: true }).transaction(nobody, () => 1)
    expect(lines).toEqual([
      expect.stringContaining('onEvent of createOnce threw'),
      expect.stringContaining('The scope'),
    ])
  })

  test('wrong values of onEvent and quiet are named', () => {
    expect(() => createOnce({ store: memory(), onEvent: 'log' as never })).toThrow('onEvent')
    expect(() => createOnce({ store: memory(), quiet: 'yes' as never })).toThrow('quiet')
  })
})
