/** `explore` fails the statements of a handler with an error that the handler can catch. */
import type pg from 'pg'
import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import type { FakeProvider } from '../../../tools/testing/provider/index.ts'
import { failureOf, faultsIn, type Op, type Options, ofHandler, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

const SELL = `insert into seats values ('sold')`
const ignore = () => {}
const isSold: Options['check'] = async ({ query }) => (await query('select from seats')).length === 1

function withoutCalls(handler: (op: Op, pool: pg.Pool) => Promise<unknown>) {
  const options = ofHandler((op, _url, pool) => handler(op, pool))
  const app = ({ pool }: { pool: pg.Pool }) => options.app({ pool, provider: { url: '' } as FakeProvider })
  return { ...options, app, provider: undefined }
}

test.for<[string, (op: Op, pool: pg.Pool) => Promise<unknown>, string]>([
  ['a write', (op) => write(op, 'sell', SELL).catch(ignore), `the statement "${SELL}"`],
  [
    'a read in a memo',
    async (op, pool) => {
      const count = await op.memo('look', async () => (await pool.query('select $1::int', [1])).rowCount).catch(ignore)
      if (count === 1) await write(op, 'sell', SELL)
    },
    'the statement "select $1::int"',
  ],
  [
    'a step that only calls the package',
    async (op) => {
      try {
        await op.transaction('announce', ({ outbox }) => outbox.add({ topic: 'sold', payload: null }))
      } catch {
        return
      }
      await write(op, 'sell', SELL)
    },
    "a step's transaction",
  ],
])('a handler that swallows the error of %s fails', async ([, handler, what]) => {
  const { story } = await failureOf({ ...withoutCalls(handler), check: isSold })
  expect(faultsIn(story)).toBe(`! ${what} fails with a time-out`)
})

test('each statement fails in one schedule, also a prepared one, and aborts its transaction', async () => {
  const errors: string[] = []
  const note = (error: pg.DatabaseError) => void errors.push(`${error.code}`)
  const handler = (op: Op) =>
    op.transaction('sell', async ({ tx }) => {
      for (const id of [1, 2, 3]) {
        await tx
          .query({ name: 'ticket', text: 'insert into tickets values ($1) on conflict do nothing', values: [id] })
          .catch(async (error) => {
            note(error)
            await tx.query('show timezone').catch(note)
            throw error
          })
      }
    })
  const check: Options['check'] = async ({ query }) => (await query('select from tickets')).length === 3
  await explore({ ...withoutCalls(handler), check } as unknown as Options)
  expect(errors).toEqual(['57014', '25P02', '57014', '25P02', '57014', '25P02'])
})
