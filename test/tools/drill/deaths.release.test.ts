/** Processes of a handler that end by themselves. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { html } from '../../../tools/drill/report/html.ts'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { DRILL_MS, drillHandler, drillWindow } from './verdicts.ts'

let server: PostgresService

beforeAll(async () => {
  server = await startPostgres({ forgetful: true })
})

afterAll(() => server.stop())

const shared = () => ({ databaseUrl: server.url, throwAway: 'postgres' })

test(
  'R48: each way in which a process ends by itself is recorded with its cause, and the window passes',
  async () => {
    const { windows } = await drillWindow('dies', { fault: 'none' }, shared())
    expect(windows[0]?.run?.deaths).toEqual([
      { actor: 1, cause: 'uncaught error: thrown in a timer' },
      { actor: 2, cause: 'unhandled rejection: not awaited' },
      { actor: 3, cause: 'process.exit(0)' },
      { actor: 4, cause: 'process.exit(3) after uncaught error: only logged' },
      { actor: 5, cause: 'signal SIGKILL' },
    ])
    expect(windows[0]?.status).toBe('passed')
  },
  DRILL_MS,
)

test(
  "R48: an unhandled error event is on the page of a drill that passes, and the drill's own kills are not",
  async () => {
    const only = ['connection reset', 'kill before', 'delivered again']
    const result = await drillHandler('deaf-client', { ...shared(), only })
    const executed = result.windows.filter(({ run }) => run !== undefined)
    expect(Object.fromEntries(executed.map(({ name, run }) => [name, run?.deaths]))).toEqual({
      'no fault': [],
      'delivered again': [],
      'kill before sql:1:insert into done': [],
      'connection reset before sql:1:insert into done': [
        { actor: 1, cause: expect.stringMatching(/^unhandled 'error' event of Client: ./) },
      ],
    })
    expect(result.passed).toBe(true)
    const page = html(result, process.cwd())
    expect(page).toContain('process ended by itself in 1 run')
    expect(page).toContain("Process 1 ends by itself: unhandled 'error' event of Client")
    expect(page).toContain('drill-findings.md#process-ends-by-itself')
    // The output has a stack trace.
    expect(page).not.toContain(process.cwd())
  },
  DRILL_MS,
)
