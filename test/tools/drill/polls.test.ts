import { expect, test } from 'vitest'
import { checkedDrill } from '../../../tools/drill/file/validate.ts'
import { createUptime } from '../../../tools/drill/resources/uptime.ts'
import { windowsOf } from '../../../tools/drill/run/find-windows.ts'
import { createTracer, type Tracer } from '../../../tools/drill/run/tracer.ts'
import type { At } from '../../../tools/drill/run/window.ts'
import type { Step } from '../../../tools/drill/wire/codec.ts'

const drill = checkedDrill({ default: { start: () => {}, effects: 'select 1' } }, 'relay.drill.ts')

/** The steps of a job and its relay, with so many empty polls at each opportunity. */
function traced(emptyPolls: number, at?: At): Tracer {
  let answered = 0
  const tracer = createTracer({ answered: () => answered, onStep: () => {} })
  if (at !== undefined) tracer.arm(at, at.side, () => 'pass')
  const transaction = (...statements: readonly (readonly [label: string, tag: string])[]): void => {
    const connection = Symbol('connection')
    for (const [label, text] of [['BEGIN', 'BEGIN'], ...statements, ['COMMIT', 'COMMIT']] as const) {
      const step: Step = { kind: 'sql', label, connection }
      void tracer.decide(step, 'before')
      step.answer = { text, failed: false, durable: label === 'COMMIT', inTransaction: label !== 'COMMIT' }
      void tracer.decide(step, 'after')
    }
  }
  const idle = (): void => {
    for (let polls = 0; polls < emptyPolls; polls += 1) transaction(['update outbox', 'UPDATE 0'])
  }
  idle()
  transaction(['insert into outbox', 'INSERT 0 1'])
  answered = 1
  transaction(['update outbox', 'UPDATE 1'], ['delete from outbox', 'DELETE 1'])
  idle()
  return tracer
}

const placesOf = (emptyPolls: number): readonly At[] =>
  windowsOf(drill, traced(emptyPolls).boundaries).flatMap(({ window: { at } }) => at ?? [])

test('R48: empty polls add no windows, and change no names', () => {
  const short = (emptyPolls: number): readonly string[] =>
    placesOf(emptyPolls).map(({ side, position, label }) => `${side} ${position} ${label}`)
  expect(short(5)).toEqual(short(0))
})

test.each([0, 1, 7])('R48: a fault at a relay strikes where it has work, also after %i empty polls', (emptyPolls) => {
  // A fault before the first BEGIN may strike an empty poll: nothing has happened yet.
  for (const at of placesOf(3).filter(({ label, busy }) => label !== 'BEGIN' || busy?.nth !== 1)) {
    const { struckAt, boundaries } = traced(emptyPolls, at)
    const atWork = boundaries.filter(({ label, busyFrom }) => label === at.label && busyFrom !== undefined)
    expect(struckAt).toBeDefined()
    expect(struckAt).toBe(atWork[(at.busy?.nth ?? at.nth) - 1])
  }
})

test('R48: a restart waits for the count that is running, and the next count for the restart', async () => {
  const uptime = createUptime()
  const log: string[] = []
  const logged = (name: string) => async (): Promise<void> => {
    log.push(`${name} begins`)
    await new Promise((resolve) => setImmediate(resolve))
    log.push(`${name} ends`)
  }
  await Promise.all([uptime.whileUp(logged('count')), uptime.down(logged('restart')), uptime.whileUp(logged('next'))])
  expect(log).toEqual(['count begins', 'count ends', 'restart begins', 'restart ends', 'next begins', 'next ends'])
})
