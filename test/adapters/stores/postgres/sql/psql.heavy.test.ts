/** The statements of the `.sql` files run in psql as they stand, once their parameters are set as variables. */
import { spawnSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import type { Parameter } from '../../../../../scripts/build/sql-file.ts'
import { sqlFiles } from '../../../../../scripts/build/sql-modules.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { postgres15 } from '../../../../support/services/postgres-15.ts'

const BY_TYPE: Readonly<Record<string, string>> = {
  uuid: '00000000-0000-4000-8000-000000000001',
  timestamptz: '2020-01-01',
  json: '[]',
  jsonb: '[]',
  boolean: 'false',
}
/** Parameters that take only some values: by their name, or by their statement and name. */
const BY_NAME: Readonly<Record<string, string>> = {
  state: 'succeeded',
  type: 'memo',
  mode: 'canonical',
  fingerprintMode: 'canonical',
  tickIds: '[]',
  locks: '{}',
  'lost.accept to': '2026-03-01',
  'lost.report jobs': '[]',
  'lost.raise calls': '[]',
  outbox: 'effectively_once.outbox',
  audit: 'effectively_once.audit',
  'control.pause part': 'kind',
  'job.effect_decided state': 'done',
  'job.seal_answer state': 'done',
  'job.write_step state': 'done',
  'job.store_step state': 'done',
  'job.view query': '{}',
  'job.change query': '{}',
  'job.change changes': '{}',
  'job.change_unstarted writes': '[]',
  'erase.history after': '(0,0)',
  'erase.history before': '(1,0)',
  'find.in_period from': '2026-03-01',
  'find.in_period before': '2026-03-02',
  'guarded.set_local name': 'application_name',
  'guarded.swap_settings settings': '{}',
  'ledger.post accounts': '{cash,sales}',
  'ledger.post currencies': '{EUR,EUR}',
  'ledger.post amounts': '{5,-5}',
  'schedule.move moves': '[]',
  'schedule.remove ids': '[]',
  'restore.skip name': 'effectively_once.outbox_seq_seq',
}

function sampleOf(label: string, { name, type }: Parameter): string {
  const usual = /\[\]|multirange/.test(type) ? '{}' : (BY_NAME[name] ?? BY_TYPE[type] ?? '30000')
  return BY_NAME[`${label} ${name}`] ?? usual
}

test.skipIf(postgres15 === undefined)('psql runs every statement', async () => {
  const database = await migratedDatabase()
  onTestFinished(() => database.drop())
  const statements = [...sqlFiles().values()].flat()
  const script = statements.flatMap((statement) => [
    ...statement.parameters.map((parameter) => `\\set ${parameter.name} '''${sampleOf(statement.label, parameter)}'''`),
    'begin deferrable;',
    statement.source,
    `\\echo ${statement.label} :SQLSTATE`,
    'rollback;',
  ])
  const { stdout, stderr } = spawnSync(
    `${postgres15}/psql`,
    ['--no-psqlrc', '--quiet', '--output=/dev/null', '--set=schema=effectively_once', database.url],
    { input: script.join('\n'), encoding: 'utf8', timeout: 60_000 },
  )
  // The tables are empty. A statement has run if a function of ours (class EO) or a foreign key refuses it for that.
  const results = stdout.replaceAll(/ (EO\d+|23503|55P03)$/gm, ' 00000')
  expect(results.trim().split('\n'), stderr).toEqual(statements.map(({ label }) => `${label} 00000`))
})
