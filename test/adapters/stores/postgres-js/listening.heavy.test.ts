/** The driver's own listening connection, as a worker uses it. */
import { randomUUID } from 'node:crypto'
import { onTestFinished, test } from 'vitest'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { DRIVERS } from '../../../support/postgres-js.ts'
import { notesDatabase } from './scene.ts'

const { url, observer } = await notesDatabase()

test.for(Object.entries(DRIVERS))('postgres.js %s hears of jobs', async ([version, driver]) => {
  const name = randomUUID()
  const sql = driver(url, { idle_timeout: 0.2, connection: { application_name: name } })
  onTestFinished(() => sql.end())
  const { notifier } = postgresJs(sql).outbox
  const heard = new Set<string>()
  const listener = notifier.listenJobs?.((kind) => heard.add(kind))
  await eventually('a notification arrives', () => {
    notifier.notifyJobs?.('pay')
    return heard.has('pay')
  })
  await listener?.close()
  // Version 4 keeps the connection, but lets the process end.
  const left = version.startsWith('3') ? 0 : 1
  const sessions = () => observer.query('select from pg_stat_activity where application_name = $1', [name])
  await eventually('idle connections end', async () => (await sessions()).rows.length <= left)
})
