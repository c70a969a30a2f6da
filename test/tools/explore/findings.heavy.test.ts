/** What `explore` judges by itself. No `check` here looks for the mistake. */
import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import type { ExploredEnd } from '../../../tools/explore/options.ts'
import { sized } from '../../support/sized.ts'
import { charge, failureOf, money, type Op, ORDER, ofHandler, searching, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('a finding fails unless `check` accepts it, and with `strict: false` it is only in the result', async () => {
  expect((await failureOf(ofHandler(searching))).problem).toContain('carried out POST /search twice')
  const { findings } = await explore({ ...ofHandler(searching), strict: false })
  expect(findings).toEqual([{ problem: expect.stringContaining('POST /search'), place: expect.any(String) }])
  const check = (end: Pick<ExploredEnd<unknown, unknown>, 'findings'>) => end.findings.map((one) => one.accept())
  expect((await explore({ ...ofHandler(searching), check })).findings).toEqual([])
})

class SoldOut extends Error {}

test('a job that waits after catching an error fails, unless its kind names the class', async () => {
  const handler = async (op: Op) => {
    await op.memo('reserve', () => Promise.reject(new SoldOut())).catch(() => {})
    await op.sleep('restock', 60_000)
  }
  const only = 'no fault'
  const { problem } = await failureOf({ ...ofHandler(handler), only })
  expect(problem).toMatch(/error of step "reserve".*Add errors: \{ SoldOut \}/)
  await explore({ ...ofHandler(handler, { errors: { SoldOut } }), only })
})

if (sized(false, false, true)) {
  test('a right job passes each fault of calls, statements and commits', async () => {
    const faults = new Set<string>()
    const { leftOut } = await explore({
      ...ofHandler(async (op, url) => {
        await money(op, 'charge', url)
        await write(op, 'sell', `insert into seats values ('sold')`)
      }),
      async check(end) {
        faults.add(end.faults.join())
        const sold = (await end.query('select from seats')).length
        expect([sold, end.provider.count()]).toEqual(end.faults[0] === 'decline' ? [0, 0] : [1, 1])
      },
    })
    const ofCalls = ['status 401', 'status 409', 'status 503', 'status 503 after', 'time out']
    expect([...faults]).toEqual(
      expect.arrayContaining([...ofCalls, 'statement fails', 'transaction conflict', 'lose commit']),
    )
    expect(leftOut).toContain(
      'the books after the provider has stored a 500 for "charge", which is listed for a person',
    )
  })

  test.for([true, false])('a payment that is processing and fails; the job waits for it: %s', async (waits) => {
    const options = ofHandler(async (op, url) => {
      const { status } = (await charge(op, `${url}/charges`)) as { status: string }
      const settled = waits && status === 'processing' ? await op.waitFor('settled', { timeoutMs: 60_000 }) : undefined
      if (settled === undefined || (!settled.timedOut && settled.value === 'succeeded'))
        await write(op, 'sell', `insert into seats values ('sold')`)
    })
    type App = { readonly kind: ReturnType<typeof options.app>['kind'] }
    const settle = ({ kind }: App, _: unknown, { status }: { status: string }) => kind.signal(ORDER, 'settled', status)
    const all = { ...options, strict: false, processing: { '/charges': settle } }
    const problems = (await explore(all)).findings?.map(({ problem }) => problem)
    expect(problems).toEqual(waits ? [] : [expect.stringContaining('A payment has failed')])
  })
}
