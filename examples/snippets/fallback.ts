/** The first model is overloaded, so the second one answers. */
import { createOnce, EffectRefused } from 'effectively-once'
import { memory } from 'effectively-once/testing'

const once = createOnce({ store: memory(), quiet: true })
const askFirst = (_prompt: string): string => {
  console.log('the first model is overloaded')
  throw Object.assign(new Error('overloaded'), { status: 529 })
}
const askSecond = (prompt: string) => `an answer to "${prompt}"`

// #region fallback
const answer = once.define('answer', {
  key: ({ id }: { id: string; prompt: string }) => id,
  async handler(op, { prompt }) {
    const model = { request: prompt, delivery: 'at-least-once', timeoutMs: 120_000 } as const
    try {
      return await op.effect('first', { ...model, call: askFirst, attemptsMax: 2 })
    } catch (error) {
      if (!(error instanceof EffectRefused)) throw error
      return await op.effect('second', { ...model, call: askSecond })
    }
  },
})
// #endregion

const question = { id: crypto.randomUUID(), prompt: 'Why?' }
console.log((await answer.run(answer.job(question))).value)

// Output:
// the first model is overloaded
// the first model is overloaded
// an answer to "Why?"
