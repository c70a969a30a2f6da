/** A job whose results together exceed what a replay reads at once. */
import { randomBytes } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import { createOnce, type LiveOp, rejected } from '../../../../src/index.ts'
import { onMongo, onPostgres, type Place } from '../../../support/books/places.ts'
import { sharedMongo } from '../../../support/mongodb.ts'

const JOB = { scope: 'acme', key: 'import-7f3a', payload: null } as const
const PAGES = [0, 1, 2, 3, 4, 5]
const pageOf = (number: number) => String(number).repeat(3_000_000)

function largeResultCases(open: () => Promise<Place>): void {
  /** Runs the handler twice. Its first attempt fails after it has stored its steps. */
  async function replayed(handler: (op: LiveOp<unknown>) => Promise<unknown>, options: object = {}) {
    const place = await open()
    const store = place.connect()
    const kind = createOnce({ store, quiet: true }).define('import', {
      async handler(op, _payload: null) {
        const result = await handler(op)
        if (op.attempt === 1) throw new Error('a bug')
        return result
      },
      ...options,
    })
    await expect(kind.run(JOB)).rejects.toThrow('a bug')
    await place.advance(600_000)
    const reads = vi.spyOn(store.jobs, 'steps')
    const outcome = await kind.run(JOB)
    const lengths = reads.mock.settledResults.map(({ value }) =>
      (value as { result: string | null }[]).reduce((sum, { result }) => sum + (result?.length ?? 0), 0),
    )
    return { outcome, largestRead: Math.max(...lengths) }
  }

  test.for(['plain', 'encrypted'])('a replay gets each %s result whole, and reads them one at a time', async (how) => {
    let runs = 0
    const made = (number: number) => () => (runs++, pageOf(number))
    const { outcome, largestRead } = await replayed(
      async (op) => {
        const right: boolean[] = []
        for (const number of PAGES) {
          const name = `page-${number}`
          const steps = [
            () => op.memo(name, made(number)),
            () => op.transaction(name, made(number)),
            () => op.effect(name, { request: number, delivery: 'at-most-once', call: made(number) }),
          ]
          right.push((await steps[number % steps.length]?.()) === pageOf(number))
        }
        return right
      },
      how === 'plain' ? {} : { encryption: { current: 'a', keys: { a: randomBytes(32) } } },
    )
    expect([outcome, runs]).toMatchObject([{ state: 'succeeded', value: PAGES.map(() => true) }, PAGES.length])
    expect(largestRead).toBeLessThan(5_000_000)
  })

  test('parallel steps replay their large results in order, and a new step follows them', async () => {
    const { outcome } = await replayed(async (op) => {
      const pages = async () => {
        await Promise.all(PAGES.map((number) => op.memo(`page-${number}`, () => pageOf(number))))
        return await op.memo('count', () => PAGES.length)
      }
      const counted = pages()
      return op.attempt === 1 ? await counted : [await counted, await op.memo('new', () => 'new')]
    })
    expect(outcome).toMatchObject({ state: 'succeeded', value: [PAGES.length, 'new'] })
  })

  test('the undo of a replayed step gets its large result', async () => {
    const undone: boolean[] = []
    const { outcome } = await replayed(async (op) => {
      for (const number of PAGES) {
        const undo = (_: unknown, page: string) => void undone.push(page === pageOf(number))
        await op.transaction(`page-${number}`, () => pageOf(number), { undo })
      }
      return rejected({ code: 'INVALID' })
    })
    expect([outcome.state, undone]).toEqual(['rejected', PAGES.map(() => true)])
  })
}

describe('on PostgreSQL', () => largeResultCases(async () => await (await onPostgres())()))

describe.skipIf(sharedMongo === undefined)('on MongoDB', () =>
  largeResultCases(async () => await (await onMongo(sharedMongo))()),
)
