/** A sleep between any two steps of a random handler changes none of its decisions, or the handler gets a warning. */
import { expect, test } from 'vitest'
import { EffectRefused, type LiveOp, OnceError } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { SEED, seededRandom } from '../../../support/seeded-random.ts'
import { orderOf, workAll } from '../../payment/refund-shop.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { call } from '../ending/left.cases.ts'
import { passDays, rest } from '../wait/loop.cases.ts'

class Named extends Error {
  readonly left = 3
}
class SubOfNamed extends Named {}
class Unnamed extends Error {}
class Reason {
  readonly code = 'NO'
}

const CLASSES = [Named, SubOfNamed, Unnamed, Reason, Error, TypeError, RangeError, OnceError, EffectRefused]
/** Under these names, a bundler could rename the classes. */
const ERRORS = { Stock: Named, Cause: Reason }
const KEPT: Record<string, () => unknown> = {
  plain: () => Object.assign(new Error('no'), { code: 'NO' }),
  named: () => new Named('no'),
  'no error': () => new Reason(),
  'built in': () => new RangeError('no'),
  ours: () => new OnceError('ERASED', 'no'),
  text: () => 'no',
  causes: () => new Error('no', { cause: new Named('no', { cause: new Error('no') }) }),
}
const LOST: Record<string, () => unknown> = {
  unnamed: () => new Unnamed('no'),
  'unnamed cause': () => new Error('no', { cause: new Unnamed('no') }),
  headers: () => Object.assign(new Error('no'), { headers: {} }),
  subclass: () => new SubOfNamed('no'),
  'a date': () => Object.assign(new Named('no'), { when: new Date(0) }),
}
const VALUES = [0, 'a', null, undefined, { list: [1, { deep: true }] }]

type Step = (op: LiveOp<unknown>, name: string) => Promise<unknown>

const throwing = (make: () => unknown) => () => {
  throw make()
}

const STEPS: [string, Step][] = [
  ...Object.entries({ ...KEPT, ...LOST }).flatMap(([what, make]): [string, Step][] => [
    [what, (op, name) => op.transaction(name, throwing(make))],
    [what, (op, name) => op.memo(name, throwing(make))],
  ]),
  ...VALUES.flatMap((value): [string, Step][] => [
    ['value', (op, name) => op.transaction(name, () => value)],
    ['value', (op, name) => op.memo(name, () => value)],
    ['call', (op, name) => call(name, { call: () => value })(op)],
  ]),
  ['date', (op, name) => call(name, { delivery: 'at-least-once', call: () => new Date(0) })(op)],
  ['large', (op, name) => call(name, { call: () => 'x'.repeat(300_000) })(op).then((text) => String(text).length)],
  ['refusal', (op, name) => call(name, { call: () => Response.json({}, { status: 402 }) })(op)],
]

/** All that a handler might decide by. */
function seen(error: unknown): unknown {
  const { name, message, code, left, when, effect, refusal, cause } = Object(error)
  return [
    CLASSES.map((one) => error instanceof one),
    name,
    message,
    code,
    left,
    when?.getTime(),
    effect,
    refusal,
    cause && seen(cause),
  ]
}

async function outcomeOf(steps: readonly Step[], sleepsAfter?: number) {
  const shop = new Shop(memory())
  const handler = async (op: LiveOp<unknown>) => {
    const decisions: unknown[] = []
    for (const [index, step] of steps.entries()) {
      decisions.push(await step(op, `step-${index}`).catch(seen))
      if (index === sleepsAfter) await rest(op)
    }
    shop.apply(JSON.stringify(decisions))
  }
  await orderOf(shop, handler, { errors: ERRORS }).add(null)
  await (sleepsAfter === undefined ? workAll(shop) : passDays(shop, 1))
  return { done: shop.done, warned: shop.warnings.filter(({ code }) => code === 'error-class-lost').length }
}

test(`a handler decides the same before and after a wait (SEED=${SEED})`, async () => {
  const random = seededRandom(SEED)
  const draw = () => STEPS[Math.floor(random() * STEPS.length)] as [string, Step]
  for (const first of STEPS) {
    const drawn = [first, draw(), draw()]
    const steps = drawn.map(([, step]) => step)
    const plain = await outcomeOf(steps)
    expect([plain.done.length, plain.warned], drawn.map(([what]) => what).join(', ')).toEqual([1, 0])
    for (const place of steps.keys()) {
      const { done, warned } = await outcomeOf(steps, place)
      const story = `${drawn.map(([what]) => what).join(', ')}; a sleep after step ${place}`
      const lost = drawn.slice(0, place + 1).filter(([what]) => what in LOST).length
      expect(warned, story).toBe(lost)
      if (lost === 0) expect(done, story).toEqual(plain.done)
    }
  }
})
