/** The table that judges proofs: it agrees with earlier releases and with the guide, and a stale verdict is never written. */

import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { resolveCall, resolveEffect } from '../../../../../src/domain/act/proof.ts'
import { RESOLUTION_RULES } from '../../../../../src/domain/act/proof-verdict.ts'
import { eventually } from '../../../../support/eventually.ts'
import { EFFECT, type JobsDatabase, newJob, newStep, openJobs } from '../../../../support/scenes/postgres-jobs.ts'

const ACT = { actor: 'a', reason: 'r' }
let database: JobsDatabase

beforeAll(async () => {
  database = await openJobs()
})

afterAll(() => database.close())

test('the README of effects shows the table that the stores use', () => {
  const rows = RESOLUTION_RULES.map(({ proof = [], key = [], effect = [], operation = [], verdict }) =>
    [proof, key, effect, operation, [verdict]].map((cell) => cell.join(', ')).join(' | '),
  )
  expect(readFileSync('src/domain/effect/README.md', 'utf8')).toContain(rows.join(' |\n| '))
})

test.each([
  ['the effect gets its answer', `step set state = 'done' where operation_id = $1`, 'decided'],
  ['the operation gets an owner', `operation set claims = 1, lease_until = now() + '1 hour' where id = $1`, 'busy'],
  ['a worker prefetches the job', `operation set lease_until = now() + '1 hour' where id = $1`, 'busy'],
  ['only a counter changes', 'operation set failures = 1 where id = $1', 'resolved'],
])('I11: a proof is judged by the newest facts if %s between its read and its write', async (_, change, answer) => {
  const jobs = database.jobs()
  const job = newJob()
  const lease = { ...job, fence: 1n }
  await jobs.claim(job, 60_000)
  await jobs.writeStep(lease, newStep('charge', { type: 'effect', state: 'unknown', effect: EFFECT }))
  await jobs.release(lease, { state: 'unknown', dueInMs: null, failed: false, reason: 'r' })
  const other = await database.admin.connect()
  await other.query('begin')
  await other.query(`update effectively_once.${change}`, [job.id])
  const resolving = resolveEffect(jobs, { id: job.id, name: 'charge' }, { state: 'notApplied' }, ACT)
  await eventually('the write waits for the row', async () => {
    const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
    return (await database.admin.query(waiting)).rowCount === 1
  })
  await other.query('commit')
  other.release()
  expect(await resolving).toBe(answer)
  expect((await jobs.find(job.id))?.state).toBe(answer === 'resolved' ? 'processing' : 'unknown')
})

/** The model for the store's answers: functions that a later migration drops, as their last migrations define them. */
const EARLIER_FUNCTIONS = Object.entries({
  effect_list: '0051_extra_hashes',
  effect_unaccounted: '0051_extra_hashes',
  effect_resolve: '0010_unaccounted',
  effect_answer: '0011_late_answer',
}).map(([name, file]) => {
  const definition = new RegExp(String.raw`create (or replace )?function :schema\.${name}\(.*?(\$\w*\$).*?\2;`, 's')
  return definition
    .exec(readFileSync(`sql/postgres/${file}.sql`, 'utf8'))?.[0]
    .replaceAll(':schema', 'effectively_once')
})

/** Every situation twice: once for the store, and once for the database functions that earlier releases call. */
const SITUATIONS = `
  set local search_path = effectively_once;
  create table public.situation as
  select gen_random_uuid() as id, concat_ws(' ', job, effect, evidence, key) as name, *
  from (values ('processing', true), ('unknown', false), ('parked', false), ('succeeded', false), ('rejected', false)) job (job_state, held),
    (values ('intended', 0, 1, null, true), ('intended', 0, 1, null, false), ('intended', 32767, 1, null, true), ('unknown', 0, 1, null, true),
      ('done', 0, 1, null, true), ('done', 0, 1, 1, true), ('done', 0, 0, 2, true), ('refused', 0, 1, null, true)
    ) effect (state, looks, version, answered, sent),
    (values ('done', null, 'reconciled'), ('refused', null, 'keyed'), ('notApplied', null, 'keyed'),
      ('done', 1, 'keyed'), ('done', 1, 'reconciled'), ('done', 2, 'reconciled')) evidence (proof, attempt, delivery),
    unnest(array['present', 'former']) key, unnest(array[true, false]) earlier;
  alter table public.situation add answer text, add primary key (id);
  insert into operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at, fence, kind, lease_until)
  select id, id, job_state::operation_state, 'canonical', '', '[]', 1, 'infinity', 1, 'k', case when held then now() + '1 hour' end
  from public.situation;
  insert into step (operation_id, name, position, type, state, result_version, fence, delivery, request_hash, provider_key, former_keys,
    attempts, looks, answered_attempt, first_attempt_at, unknown_since, created_at)
  select id, 'charge', 0, 'effect', state::step_state, version, 1, delivery, 'h', id || 'present', array[id || 'former'],
    2, looks, answered, case when sent then now() end, now(), now()
  from public.situation;
  insert into unaccounted select id, 'charge', id || 'former', now(), '[]', false from public.situation where answered is null;
  update public.situation set answer = case when attempt is null
    then effect_resolve(null, null, id || key, proof, '7', 1, 'a', 'r')
    else effect_answer(id, 'charge', 'h', id || key, attempt, 0, '7', 1, 'a', 'r') end
  where earlier`

const WRITTEN = `
  select situation.name, answer, replace(concat_ws(' ',
    row(job.state, resolved, lease_until is null, due_at is null),
    row(step.state, result, result_version, step.looks, provider_key, former_keys, answered_attempt, unknown_since is null),
    array(select row(provider_key, applied, accounted_at is null) from effectively_once.unaccounted where operation_id = job.id order by 1),
    array(select row(event, fence, detail) from effectively_once.job_event where operation_id = job.id order by 1),
    audits.entries
  ), job.id::text, '') as written
  from situation join effectively_once.operation job using (id) join effectively_once.step on operation_id = id
  left join (
    select subject, array_agg(row(act, actor, reason, detail::jsonb) order by act) as entries from effectively_once.audit group by subject
  ) audits on subject = id || '/charge'
  where earlier = $1 order by 1`

/** A late answer meets a proof without the hash of its id. Earlier releases missed that these may be two charges. */
const LATE_AFTER_PROOF = /\(done,0,1,,t\) \(done,(1,keyed|2,reconciled)\) present/
const LISTED_AS_POSSIBLE = '(done,0,1,,t) (done,1,reconciled) present'

test('I11: in 480 situations the store answers and writes the same as earlier releases, but lists ten more calls', async () => {
  const { admin } = database
  const jobs = database.jobs()
  await admin.query(EARLIER_FUNCTIONS.join('\n'))
  await admin.query(SITUATIONS)
  const answers = new Map<string, string>()
  const result = { result: '7', resultVersion: 1 }
  for (const { id, name, key, proof, attempt } of (await admin.query('select * from situation where not earlier'))
    .rows) {
    const providerKey = `${id}${key}`
    const call = { id, name: 'charge', requestHash: 'h', providerKey, attempt, ageMs: 0 }
    const answer =
      attempt === null
        ? resolveEffect(jobs, { providerKey }, { state: proof, ...result }, ACT)
        : resolveCall(jobs, call, result, ACT)
    answers.set(name, await answer)
  }
  const ours = (await admin.query(WRITTEN, [false])).rows.map((row) => ({ ...row, answer: answers.get(row.name) }))
  expect(ours).toHaveLength(480)
  const earlier = (await admin.query(WRITTEN, [true])).rows
  expect(earlier.filter(({ name }) => LATE_AFTER_PROOF.test(name))).toHaveLength(10)
  const expected = earlier.map(({ name }) => {
    const model = name.replace(LATE_AFTER_PROOF, LISTED_AS_POSSIBLE)
    return { ...earlier.find((row) => row.name === model), name }
  })
  expect(ours).toEqual(expected)
})
