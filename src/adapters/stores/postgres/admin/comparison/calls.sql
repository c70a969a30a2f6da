-- The calls of an effect, for a comparison with a statement. A page continues after a time in microseconds and an id.
-- Only calls have a key_generation, and the index step_called asks for it.

-- name: calls.within
-- prepared: no
select operation_id as id, state, looks, provider_key, pg_catalog.to_json(former_keys)::text as former_keys, result, facts,
  attempts, key_generation, evidence, accounted_rows, pg_catalog.date_part('epoch', created_at) * 1000 as first_at_ms,
  (extract(epoch from last_attempt_at) * 1000000)::bigint as last_at_us,
  case when state in ('intended', 'unknown') then (
    select case when job.state in ('succeeded', 'rejected') then job.state::text
      when job.not_applied then 'rejected' when not job.not_applied then 'succeeded' end
    from :schema.operation job where job.id = step.operation_id) end as ended,
  (select pg_catalog.count(*) from :schema.unaccounted extra
    where extra.operation_id = step.operation_id and extra.name = step.name and extra.begun_at = step.created_at
      and extra.applied and extra.accounted_at is not null) as accounted_calls
from :schema.step
where name = :effect::text and key_generation is not null
  and (last_attempt_at, operation_id) > (timestamptz 'epoch' + :afterUs::bigint * interval '1 microsecond', :afterId::uuid)
  and last_attempt_at < timestamptz 'epoch' + :toMs::bigint * interval '1 millisecond'
order by last_attempt_at, operation_id
limit :limit::int;

-- name: calls.later
-- prepared: no
select operation_id as id, state, looks, provider_key, pg_catalog.to_json(former_keys)::text as former_keys, result, facts,
  attempts, key_generation, evidence, accounted_rows, pg_catalog.date_part('epoch', created_at) * 1000 as first_at_ms,
  (extract(epoch from last_attempt_at) * 1000000)::bigint as last_at_us,
  case when state in ('intended', 'unknown') then (
    select case when job.state in ('succeeded', 'rejected') then job.state::text
      when job.not_applied then 'rejected' when not job.not_applied then 'succeeded' end
    from :schema.operation job where job.id = step.operation_id) end as ended,
  (select pg_catalog.count(*) from :schema.unaccounted extra
    where extra.operation_id = step.operation_id and extra.name = step.name and extra.begun_at = step.created_at
      and extra.applied and extra.accounted_at is not null) as accounted_calls
from :schema.step
where name = :effect::text and attempts > 1
  and (last_attempt_at, operation_id) > (timestamptz 'epoch' + :afterUs::bigint * interval '1 microsecond', :afterId::uuid)
  and created_at < timestamptz 'epoch' + :toMs::bigint * interval '1 millisecond'
order by last_attempt_at, operation_id
limit :limit::int;

-- name: calls.kept_since
-- prepared: no
-- No row if the effect has no call.
select pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) * 1000 - coalesce(pg_catalog.min((
    select pg_catalog.date_part('epoch', job.expires_at - newest.last_attempt_at) * 1000
    from :schema.operation job where job.id = newest.operation_id and job.expires_at <> 'infinity'
  )), :defaultMs::bigint) as since_ms
from (
  select operation_id, last_attempt_at from :schema.step
  where name = :effect::text and key_generation is not null
  order by last_attempt_at desc
  limit 1000
) newest
having pg_catalog.count(*) > 0;

-- name: calls.names
-- prepared: no
-- One step through the index for each name, where `distinct` would read all calls.
with recursive called (name) as (
  select pg_catalog.min(name) from :schema.step where key_generation is not null
  union all
  select (select pg_catalog.min(name) from :schema.step where key_generation is not null and name > called.name)
  from called where called.name is not null
)
select name from called where name is not null limit :limit::int;

-- name: calls.account_for_rows
-- prepared: no
-- job.effect_resolve explains the limit. Every change of the version holds the operation's row.
with changed as (
  update :schema.step set accounted_rows = :rows::smallint
  where name = :effect::text and delivery is not null
    and operation_id = (
      select id from :schema.operation
      where id = :id::uuid and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
      for no key update)
    and (select :ifVersion::text is null or :schema.require_version(:id::uuid, :ifVersion::text))
  returning operation_id, fence, request_hash
), kept as (
  insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result)
  select operation_id, fence, :memo::text, -1, 'memo', 'done', :resultVersion::smallint, :result::text
  from changed where request_hash = :requestHash::text
  on conflict (operation_id, name) do update set result = excluded.result, result_version = excluded.result_version
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'effect.accountRows' || case when :rows::smallint is null then '.undo' else '' end,
    :id::uuid || '/' || :effect::text, :reason::text, :detail::text
  from changed
)
select case when exists (select from changed) then 'accounted' else 'notFound' end as answer;
