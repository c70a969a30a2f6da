-- The control of a kind, outside the claims of workers.

-- name: job.is_paused
select :schema.job_is_paused(:name::text) as is_paused;

-- name: job.hold_back
-- prepared: no
-- Also deletes the ended holds of other scopes.
with hold as (
  select case when :scope::text is null then 'kind' else 'scope' end as part,
    case when :scope::text is null then :name::text else :name::text || ' ' || :schema.job_line(:scope::text, true) end as name,
    pg_catalog.clock_timestamp() + :forMs::float8 * interval '1 millisecond' as until
), stored as (
  insert into :schema.control as known (part, name, next_at, held_until, held_by, held_for)
  select part, name, case when part = 'kind' then until end, until, :id::uuid, :call::text from hold
  on conflict (part, name) do update
    set next_at = greatest(known.next_at, excluded.next_at), held_until = excluded.held_until, held_by = excluded.held_by,
      held_for = excluded.held_for
    where (known.held_until >= excluded.held_until) is not true
  returning name
)
-- It reads `stored` first, so that the insert waits for no lock while this holds others.
delete from :schema.control
where part = 'scope' and name = any(array(
  select name from :schema.control
  where part = 'scope' and held_until < pg_catalog.now() and name <> (select name from stored)
  for update skip locked));

-- name: job.postpone
update :schema.control set next_at = next_at + :byMs::float8 * interval '1 millisecond' where part = 'kind' and name = :name::text;

-- name: job.note
insert into :schema.control (part, name) values ('note', :name::text || ' ' || :fact::text) on conflict do nothing;

-- name: job.notes
-- prepared: no
select name from :schema.control where part = 'note' and pg_catalog.starts_with(name, :name::text || ' ');

-- name: job.held_back
-- prepared: no
(
  select pg_catalog.split_part(name, ' ', 1) as kind, 'retry-after' as cause, null::bigint as running, held_by as id, held_for as call,
    case when part = 'scope' then coalesce((select scope from :schema.operation where id = held_by), '') end as scope,
    extract(epoch from held_until - pg_catalog.now()) * 1000 as ends_in_ms, null::float8 as every_ms
  from :schema.control
  where part in ('kind', 'scope') and held_until > pg_catalog.now() and name not like 'limit:%'
  order by part, held_until desc limit :limit::integer
) union all (
  select name, taken.cause, taken.running, null, null, taken.scope, taken.ends_in_ms, taken.every_ms
  from :schema.control limited
  cross join lateral (
    -- The interval is TURN_TAKEN_MS.
    select 'rate' as cause, null::bigint as running, turn.scope, every_ms,
      greatest(extract(epoch from turn.turn_at - pg_catalog.now())::float8 * 1000 + every_ms, 0) as ends_in_ms
    from :schema.control turn
    cross join lateral (
      select coalesce((select turn_ms from :schema.control where part = 'tenant' and name = turn.name), limited.scope_turn_ms) as every_ms offset 0
    ) rate
    where turn.part = 'turn' and pg_catalog.starts_with(turn.name, limited.name || ' ')
      and turn.turn_at + every_ms * interval '1 millisecond' > pg_catalog.now() - interval '3 seconds'
    union all
    select 'per-scope', pg_catalog.count(*), job.scope, null, null
    from :schema.operation job where id = any(limited.running) and (lease_until > pg_catalog.now()) is true
    group by job.scope
    having pg_catalog.count(*) >= coalesce(
      (select per_scope from :schema.control where part = 'tenant' and name = limited.name || ' ' || :schema.job_line(job.scope, true)),
      limited.per_scope)
  ) taken
  where part = 'kind' and per_scope is not null and (
    select true from pg_catalog.unnest(versions) version
    cross join lateral (
      select from :schema.operation job
      where job.kind = name and job.kind_version = version and job.lined_at is not null and job.due_at is not null
        and :schema.job_line(job.scope, job.lined_at = job.due_at) = :schema.job_line(taken.scope, true)
      order by pg_catalog.timezone('UTC', job.due_at) limit 1
    ) waiting
    limit 1)
  order by taken.cause desc, name, taken.scope limit :limit::integer
);

-- name: job.limited
-- prepared: no
-- The interval is TURN_TAKEN_MS, here and in inspection.operations.
select name, pg_catalog.array_to_string(versions, ',') as versions, extract(epoch from next_at - pg_catalog.now()) * 1000 as next_in_ms
from :schema.control
where part = 'kind' and versions is not null and next_at > pg_catalog.now() - interval '3 seconds' and name not like 'limit:%';

-- name: job.due_oldest
-- prepared: no
-- ../admin/inspection/backlogs.sql explains the two limits.
select scope, extract(epoch from pg_catalog.now() - due_at) * 1000 as overdue_ms,
  case when behind is not null
    then (select older.lease_until > pg_catalog.now() from :schema.operation older where older.id = walked.behind) end as is_behind
from (
  select scope, due_at, behind from :schema.operation
  where kind = :kind::text and kind_version = :version::integer and due_at <= pg_catalog.now()
  order by due_at limit (select :limit::integer)
) walked
limit :limit::integer;

-- name: job.due_of_scopes
-- prepared: no
-- Jumps through the index operation_line to the first job of each scope, until it has enough.
with recursive heads (line, scope, due_at, behind) as (
  select 0::bigint, null::text, null::timestamptz, null::uuid
  union all
  select following.* from heads, lateral (
    select :schema.job_line(job.scope, job.lined_at = job.due_at), job.scope, job.due_at, job.behind from :schema.operation job
    where job.kind = :kind::text and job.kind_version = :version::integer and job.lined_at is not null and job.due_at is not null
      and :schema.job_line(job.scope, job.lined_at = job.due_at) > heads.line
    order by 1, pg_catalog.timezone('UTC', job.due_at) limit 1
  ) following
)
select scope, extract(epoch from pg_catalog.now() - due_at) * 1000 as overdue_ms,
  case when behind is not null
    then (select older.lease_until > pg_catalog.now() from :schema.operation older where older.id = heads.behind) end as is_behind
from heads
where due_at <= pg_catalog.now() and scope not in (select pg_catalog.unnest(:beside::text[]))
limit :limit::integer;
