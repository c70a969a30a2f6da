/** A real worker of the last release and one of today's code, on one database. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import type { MailingWorker, Place } from '../support/processes/mailing-worker.ts'
import type { PayingWorker } from '../support/processes/paying-worker.ts'
import { startProgram } from '../support/processes/start.ts'
import { PREVIOUS } from '../support/released-code.ts'

interface EmptyDatabase {
  readonly url: string
  advance(ms: number): Promise<void>
}

export function takeOverCases(open: () => Promise<EmptyDatabase>): void {
  test.for(['the last release', 'today'])(
    'if a worker of %s is killed during a call, the other release repeats only that call, with its key',
    async (victim) => {
      const [database, { url, calls }] = [await open(), await provider()]
      const env = { DATABASE_URL: database.url, PROVIDER_URL: url }
      const old = await startProgram<PayingWorker>('paying-worker.ts', PREVIOUS, env)
      const today = await startProgram<PayingWorker>('paying-worker.ts', 'today', env)
      await old.ask('migrate')
      await today.ask('migrate')
      expect(await old.ask('stack')).toContain(`${PREVIOUS}/node_modules/effectively-once/dist/`)

      const [killed, survivor] = victim === 'today' ? [today, old] : [old, today]
      await survivor.ask('start', 'order-7')
      await killed.ask('work')
      await eventually('the charge has reached the provider', () => calls.length === 2)
      await killed.kill()
      await database.advance(600_000)
      await survivor.ask('work')
      await eventually('the job is finished', async () => (await survivor.ask('unfinished')) === 0)

      expect(await survivor.ask('run', 'order-7')).toMatchObject({ replayed: true, value: ['call 1', 'call 3'] })
      expect(calls.map(({ path }) => path)).toEqual(['/reserve', '/charge', '/charge'])
      expect(calls[2]).toEqual(calls[1])
    },
  )

  test.for<[Place, string]>([
    ['before the next intent', '/first'],
    ['in the next transaction', '/second'],
    ['before the outcome', '/third'],
  ])('I10: a kill %s repeats the call of an unsaved result with its key, and no payment', async ([place, repeated]) => {
    const [database, { url, calls }] = [await open(), await provider(false)]
    const start = (release: typeof PREVIOUS | 'today') =>
      startProgram<MailingWorker>('mailing-worker.ts', release, { DATABASE_URL: database.url, PROVIDER_URL: url })
    const [old, today] = await Promise.all([start(PREVIOUS), start('today')])
    await old.ask('migrate')
    await today.ask('migrate')
    for (const [key, survivor, isMoney] of [
      ['mail-1', old, false],
      ['mail-2', today, false],
      ['charge', today, true],
    ] as const) {
      const victim = await start('today')
      await survivor.ask('start', key, isMoney)
      await victim.ask('work', place).catch(() => {})
      expect(await victim.exited).toEqual([null, 'SIGKILL'])
      await database.advance(60_000)
      expect(await survivor.ask('run', key, isMoney)).toMatchObject({ state: 'succeeded' })
      const made = calls.splice(0)
      const paths = ['/first', '/second', '/third'].flatMap((path) =>
        path === repeated && !isMoney ? [path, path] : path,
      )
      expect(made.map(({ path }) => path)).toEqual(paths)
      expect(new Set(made.map((call) => call.key)).size).toBe(3)
    }
  })
}

/** @param hangs - It never answers its second call. */
async function provider(hangs = true) {
  const calls: { path: unknown; key: unknown }[] = []
  const server = createServer(({ url, headers }, response) => {
    calls.push({ path: url, key: headers['idempotency-key'] })
    if (!hangs || calls.length !== 2) response.end(`call ${calls.length}`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, calls }
}
