-- Proofs about effects. The store reads the facts, decides by contracts/store/rules/effect-resolution.ts, and writes only if the
-- facts are unchanged. No lock is held in between, so a paused process cannot block the operation's owner.
--
-- Earlier releases decide in the functions effect_resolve and effect_answer. Those take the same locks in the same order.

-- name: job.effect
-- Finds an effect by id and name, or by any key that its provider got. Returns one row without an id if there is none.
with named as (
  (select * from :schema.step where operation_id = :id::uuid and name = :name::text and delivery is not null)
  union all
  (select * from :schema.step where provider_key = :providerKey::text order by created_at desc limit 1)
  union all
  (select * from :schema.step where former_keys @> array[:providerKey::text] order by created_at desc limit 1)
  limit 1
)
select server.standby, job.id, step.name, step.request_hash, step.state, step.result_version, step.delivery,
  step.provider_key, step.first_attempt_at is null as unused, step.looks, step.attempts, step.answered_attempt, step.evidence,
  pg_catalog.to_json(step.former_keys) as former_keys, step.id_hash,
  (select pg_catalog.count(*) > 1 from :schema.step other
    where other.provider_key = :providerKey::text or other.former_keys @> array[:providerKey::text]) as is_shared,
  case
    when job.state in ('succeeded', 'rejected') then job.state::text
    when job.not_applied is not null then case when job.not_applied then 'rejected' else 'succeeded' end
    when job.lease_until > pg_catalog.clock_timestamp() then 'held'
    else 'free'
  end as operation,
  job.state in ('succeeded', 'rejected') as is_final, job.token, job.fence::text as fence,
  extract(epoch from pg_catalog.clock_timestamp() - job.created_at) * 1000 as age_ms,
  row(extract(epoch from step.created_at), step.state, step.result_version, step.provider_key,
    step.first_attempt_at is null, step.looks, step.attempts, step.answered_attempt, step.evidence)::text as seen
from (select pg_catalog.current_setting('transaction_read_only')::boolean as standby) server
left join (named step join :schema.operation job on job.id = step.operation_id) on true;

-- name: job.effect_resolve
-- prepared: no
-- Carries out a verdict. Answers `changed`, and writes nothing, if `operation` or `seen` differ from job.effect's.
with locked_job as materialized (
  select job
  from :schema.operation job
  -- Without the limit, an act that was reported as failed could take effect later, when the lock is free.
  where job.id = :id::uuid and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
    and (select :ifVersion::text is null or :schema.require_version(:id::uuid, :ifVersion::text))
  for no key update
), locked_step as materialized (
  select step
  from :schema.step
  where step.operation_id = (select (job).id from locked_job) and step.name = :name::text
  for update
), unchanged as materialized (
  select job, step
  from locked_job, locked_step
  where :operation::text = case
      when (job).state in ('succeeded', 'rejected') then (job).state::text
      when (job).not_applied is not null then case when (job).not_applied then 'rejected' else 'succeeded' end
      when (job).lease_until > pg_catalog.clock_timestamp() then 'held'
      else 'free'
    end
    and :seen::text = row(extract(epoch from (step).created_at), (step).state, (step).result_version, (step).provider_key,
      (step).first_attempt_at is null, (step).looks, (step).attempts, (step).answered_attempt, (step).evidence)::text
), listed as materialized (
  select :schema.effect_list(
    job, step, :listedKey::text, :listedApplied::boolean, :extraHash::bigint, :actor::text, :reason::text) as answer
  from unchanged
  where :listedKey::text is not null
), unlisted as (
  update :schema.unaccounted
  set accounted_at = pg_catalog.clock_timestamp()
  from unchanged
  where :verdict::text = 'unlist' and operation_id = :id::uuid and name = :name::text and provider_key = :providerKey::text
    and begun_at = (step).created_at and not applied and accounted_at is null
  returning pg_catalog.json_build_object('proof', :proof::text, 'providerKey', provider_key) as detail
), stored as (
  update :schema.step effect
  set state = :state:: :schema.step_state, result = :result::text, result_version = :resultVersion::smallint, id_hash = :idHash::bigint,
    looks = :looks::smallint, provider_key = :providerKey::text, answered_attempt = :answeredAttempt::smallint,
    unknown_since = case when :state:: :schema.step_state = 'unknown' then effect.unknown_since end, evidence = :evidence::text
  from unchanged
  where :verdict::text = 'store' and operation_id = :id::uuid and name = :name::text
  returning (job).fence as job_fence, (job).state as job_state, pg_catalog.json_build_object(
    'proof', :proof::text, 'effect', (step).state, 'attempts', (step).attempts, 'operation', (job).state) as detail
), flagged as (
  -- job.release reads the flag.
  update :schema.operation
  set resolved = true
  from stored
  where id = :id::uuid and :operation::text = 'held'
), made_due as (
  update :schema.operation
  set state = 'processing', lease_until = null,
    due_at = case when kind is not null then pg_catalog.clock_timestamp() + :delayMs::bigint * interval '1 millisecond' end
  from stored
  where id = :id::uuid and :operation::text = 'free' and job_state <> 'parked'
), logged as (
  insert into :schema.job_event (operation_id, fence, event, detail)
  select :id::uuid, job_fence, 'resolved', :name::text || ': ' || :proof::text
  from stored
  returning seq
), remembered as (
  insert into :schema.undo (act, subject, former)
  select 'effect.resolve', :id::uuid || '/' || :name::text, :schema.undo_state(job, logged.seq) || pg_catalog.jsonb_build_object(
    'step', pg_catalog.to_jsonb(step) - 'request', 'held', :operation::text = 'held', 'listed', :listedKey::text is not null,
    'actor', :actor::text)
  from unchanged, logged
  where :isUndoable::boolean
), resolved as (
  select detail from stored
  union all
  select detail from unlisted
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'effect.resolve', :id::uuid || '/' || :name::text, :reason::text, detail::text
  from resolved
)
-- `listed` runs only if it is read, so the query aggregates over it.
select case
    when not exists (select from unchanged) then 'changed'
    when exists (select from resolved) then 'resolved'
    else coalesce(pg_catalog.min(listed.answer), 'decided')
  end as answer
from listed;

-- name: job.effect_keep_proof
-- prepared: no
-- Writes a proof that got `decided` into the states that undo would restore. Undo also locks its row first.
with acts as materialized (
  select *
  from :schema.undo
  where subject in (:id::uuid::text, :id::uuid || '/' || :name::text)
    and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  order by seq
  for update
), overruled as materialized (
  select job.kind, step, step.state <> 'done' or step.result_version = 0 as is_open
  from :schema.operation job
  join :schema.step on step.operation_id = job.id
  where job.id = :id::uuid and step.name = :name::text and step.provider_key = :providerKey::text and exists (
    select from acts
    where (former -> 'job' ->> 'fence')::bigint = job.fence and case
      when step.state <> 'done' or step.result_version = 0 then (former ->> 'token')::uuid = job.token
      else former ->> 'actor' <> :actor::text and not (former ->> 'held')::boolean
    end)
), stored as (
  -- Undoing the outcome of a whole operation leaves its steps as they are.
  update :schema.step effect
  set state = 'done', result = :result::text, result_version = :resultVersion::smallint, id_hash = :idHash::bigint,
    unknown_since = null
  from overruled
  where is_open and effect.operation_id = :id::uuid and effect.name = :name::text
), amended as (
  update :schema.undo
  set former = undo.former || pg_catalog.jsonb_build_object(
    'actor', null,
    'job', (undo.former -> 'job') || case when undo.former -> 'job' ->> 'state' = 'parked' then '{}'
      else pg_catalog.jsonb_build_object(
        'state', 'processing', 'due_at', case when kind is not null then pg_catalog.clock_timestamp() end) end
  ) || case when undo.act <> 'effect.resolve' then '{}' else pg_catalog.jsonb_build_object(
    'step', pg_catalog.to_jsonb(step) - 'request' || pg_catalog.jsonb_build_object(
      'state', 'done', 'result', :result::text, 'result_version', :resultVersion::smallint, 'id_hash', :idHash::bigint,
      'unknown_since', null)) end
  from overruled, acts
  where (undo.subject, undo.act, undo.seq) = (acts.subject, acts.act, acts.seq)
), audited as (
  insert into :schema.audit (actor, act, subject, reason)
  select :actor::text, 'effect.confirm', :id::uuid || '/' || :name::text, :reason::text
  from overruled
)
select case when exists (select from overruled) then 'kept' else 'none' end as answer;
