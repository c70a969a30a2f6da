/** An application with a relay and a consumer, and the warnings that it gets. */
import { randomUUID } from 'node:crypto'
import type { TestContext } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../eventually.ts'

interface Application {
  readonly once: LiveOnce<unknown>
  readonly warnings: Warning[]
  /** Starts a part without waiting for it, and stops it after the test. */
  readonly run: <Part extends { start(): Promise<void>; stop(): Promise<void> }>(part: Part) => Part
  /** Commits one message for each topic, with one ordering key. Key and payload are `secret`. */
  readonly add: (...topics: string[]) => Promise<unknown>
  readonly warned: (code: string, words: RegExp) => Promise<void>
}

export function application({ onTestFinished, expect }: TestContext, store: unknown = memory()): Application {
  const warnings: Warning[] = []
  const once = createOnce({ store: store as Store<unknown>, onEvent: (warning) => warnings.push(warning) })
  return {
    once,
    warnings,
    run(part) {
      const starting = Promise.allSettled([part.start()])
      onTestFinished(async () => void (await Promise.all([part.stop(), starting])))
      return part
    },
    add: (...topics) =>
      once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ outbox }) =>
        outbox.add(topics.map((topic) => ({ topic, orderingKey: 'secret', payload: 'secret' }))),
      ),
    async warned(code, words) {
      await eventually(`${code} ${words}`, () => warnings.some((one) => one.code === code && words.test(one.message)))
      expect(JSON.stringify(warnings)).not.toContain('secret')
    },
  }
}
