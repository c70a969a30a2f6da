-- Purges, one batch a statement. ./batch.ts runs each in a transaction that makes the planner use the indexes.
--
-- Rows are taken in the order in which they became due, with `skip locked`: a purge never waits for a late retry that
-- deletes the expired record of its key, and two purges share the work. The clock is read in a sub-select, because an
-- index cannot be compared with a volatile function. Arrays and `offset 0` stand in for joins, which walk a whole index for
-- each row if its table was empty when it was analysed.
-- `after` is the instant at which the previous batch stopped, in microseconds since 1970, or null.

-- name: retention.operations
-- prepared: no
-- Deletes expired records, and erases expired responses of live ones. `least(...)` is the expression of the index
-- operation_expiry. The state is compared so that an unfinished operation is never removed by age.
-- Only a record with left steps has a payload. It names their order, so it stays while they are listed.
-- A child stays while its parent is unfinished.
with due as materialized (
  select operation.id,
    least(operation.expires_at, operation.response_expires_at) as at,
    operation.expires_at <= (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
      and (operation.payload is null or not exists (
        select from :schema.unaccounted where operation_id = operation.id and accounted_at is null offset 0)) as over
  from :schema.operation
  where least(operation.expires_at, operation.response_expires_at)
      <= (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
    and least(operation.expires_at, operation.response_expires_at)
      >= coalesce('epoch'::timestamptz + :after::bigint * interval '1 microsecond', '-infinity'::timestamptz)
    and operation.expires_at < 'infinity'
    and operation.state in ('succeeded', 'rejected') and operation.refused is null
    and (operation.payload is null or operation.response_expires_at is not null or not exists (
      select from :schema.unaccounted where operation_id = operation.id and accounted_at is null offset 0))
    and (operation.parent_start_ms is null or (
      select parent.expires_at = 'infinity' and pg_catalog.floor(extract(epoch from parent.created_at) * 1000) <= operation.parent_start_ms
      from :schema.operation parent where parent.id = operation.parent) is not true)
  order by least(operation.expires_at, operation.response_expires_at)
  limit :limit::int
  for update skip locked
), gone as (
  delete from :schema.operation
  where operation.id = any(array(select due.id from due where due.over))
  returning 1
), erased as (
  update :schema.operation set response = null, response_expires_at = null
  where operation.id = any(array(select due.id from due where not due.over))
  returning operation.id
), forgotten as (
  update :schema.step set request = null
  where step.operation_id = any(array(select erased.id from erased)) and step.request is not null
), copies as (
  -- The output of a route's steps is a part of its response.
  delete from :schema.step
  where step.operation_id = any(array(select erased.id from erased)) and step.name like '#out:%'
)
select (select pg_catalog.count(*) from gone)::int as removed,
  (select pg_catalog.count(*) from erased)::int as erased,
  pg_catalog.count(*)::int as seen,
  (extract(epoch from pg_catalog.max(due.at)) * 1000000)::bigint::text as after
from due;

-- name: retention.operations_overdue
-- prepared: no
-- It does not name the payload, which a read-only role may not read. A child is never late, because its parent may just have ended.
select coalesce(extract(epoch from (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond') - (
  select least(operation.expires_at, operation.response_expires_at)
  from :schema.operation
  where least(operation.expires_at, operation.response_expires_at)
      <= (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
    and operation.expires_at < 'infinity'
    and operation.state in ('succeeded', 'rejected') and operation.refused is null and operation.parent_start_ms is null
    and (operation.state = 'succeeded' or operation.response_expires_at is not null or not exists (
      select from :schema.unaccounted where operation_id = operation.id and accounted_at is null offset 0))
  order by least(operation.expires_at, operation.response_expires_at)
  limit 1
)) * 1000, 0) as ms;

-- name: retention.marks
-- prepared: no
-- The mark of a waiting or quarantined message stays, however old it is (B81). `noted` is read by inbox.purged_until, and
-- takes its rows in one order, so that two purges cannot deadlock.
with due as materialized (
  select mark.id, mark.expires_at as at, mark.consumer, mark.handled_at
  from :schema.inbox mark
  where mark.expires_at < (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
    and mark.expires_at >= coalesce('epoch'::timestamptz + :after::bigint * interval '1 microsecond', '-infinity'::timestamptz)
    and not exists (select from :schema.inbox_waiting waiting where waiting.id = mark.id offset 0)
    and not exists (select from :schema.inbox_quarantine quarantine where quarantine.mark_id = mark.id offset 0)
  order by mark.expires_at
  limit :limit::int
  for update of mark skip locked
), gone as (
  delete from :schema.inbox mark
  where mark.id = any(array(select due.id from due))
  returning 1
), noted as (
  insert into :schema.inbox_version as stored (id, consumer, entity, version)
  select pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(due.consumer, 'UTF8')), 'hex'), 32)::uuid,
    due.consumer, '', (extract(epoch from pg_catalog.max(due.handled_at)) * 1000)::bigint
  from due
  group by due.consumer
  order by due.consumer
  on conflict (id) do update set version = excluded.version, updated_at = pg_catalog.clock_timestamp()
    where stored.version < excluded.version
)
select (select pg_catalog.count(*) from gone)::int as removed,
  pg_catalog.count(*)::int as seen,
  (extract(epoch from pg_catalog.max(due.at)) * 1000000)::bigint::text as after
from due;

-- name: retention.marks_overdue
-- prepared: no
select coalesce(extract(epoch from (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond') - (
  select mark.expires_at
  from :schema.inbox mark
  where mark.expires_at < (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
    and not exists (select from :schema.inbox_waiting waiting where waiting.id = mark.id offset 0)
    and not exists (select from :schema.inbox_quarantine quarantine where quarantine.mark_id = mark.id offset 0)
  order by mark.expires_at
  limit 1
)) * 1000, 0) as ms;

-- name: retention.history
-- prepared: no
-- The history has no key. Its rows are found in the order of the table, so a batch needs no `after`.
with due as materialized (
  select history.ctid
  from :schema.outbox_history history
  where history.published_at < (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
  limit :limit::int
  for update skip locked
), gone as (
  delete from :schema.outbox_history history
  where history.ctid = any(array(select due.ctid from due))
  returning 1
)
select (select pg_catalog.count(*) from gone)::int as removed, pg_catalog.count(*)::int as seen, '0' as after
from due;

-- name: retention.history_overdue
-- prepared: no
select coalesce(extract(epoch from (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond') - (
  select pg_catalog.min(history.published_at)
  from :schema.outbox_history history
  where history.published_at < (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
)) * 1000, 0) as ms;

-- name: retention.undo
-- prepared: no
-- A provisional outcome that no caller has read becomes final here, so that it expires like any other.
-- The requests of calls were kept for the undo, and go with it. `ended` reads `finalized` first, so that operations are locked
-- before their steps, as everywhere.
with due as materialized (
  select undo.ctid, undo.at
  from :schema.undo
  where undo.at <= (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
    and undo.at >= coalesce('epoch'::timestamptz + :after::bigint * interval '1 microsecond', '-infinity'::timestamptz)
  order by undo.at
  limit :limit::int
  for update skip locked
), gone as (
  delete from :schema.undo
  where undo.ctid = any(array(select due.ctid from due))
  returning (former -> 'job' ->> 'id')::uuid as id, (former ->> 'token')::uuid as token
), finalized as (
  update :schema.operation
  set state = case when not_applied then 'rejected' else 'succeeded' end:: :schema.operation_state, payload = null
  from gone
  where operation.id = gone.id and operation.token = gone.token and state = 'parked' and not_applied is not null
  returning operation.id
), ended as materialized (
  select gone.id, gone.id = any(array(select finalized.id from finalized))
    or (select operation.state in ('succeeded', 'rejected') from :schema.operation where operation.id = gone.id) as is_over
  from gone
), forgotten as (
  update :schema.step set request = null
  from ended
  where step.operation_id = ended.id and step.request is not null and (ended.is_over or step.state = 'done' and (
    select pg_catalog.bool_and(undo.ctid = any(array(select due.ctid from due)))
    from :schema.undo
    where undo.subject = step.operation_id || '/' || step.name))
)
select (select pg_catalog.count(*) from gone)::int as removed,
  pg_catalog.count(*)::int as seen,
  (extract(epoch from pg_catalog.max(due.at)) * 1000000)::bigint::text as after
from due;

-- name: retention.repeats
-- prepared: no
with due as materialized (
  select repeat.ctid, repeat.last_at as at
  from :schema.repeat
  where repeat.last_at <= (select pg_catalog.clock_timestamp() - :graceMs::bigint * interval '1 millisecond')
    and repeat.last_at >= coalesce('epoch'::timestamptz + :after::bigint * interval '1 microsecond', '-infinity'::timestamptz)
  order by repeat.last_at
  limit :limit::int
  for update skip locked
), gone as (
  delete from :schema.repeat
  where repeat.ctid = any(array(select due.ctid from due))
  returning 1
)
select (select pg_catalog.count(*) from gone)::int as removed,
  pg_catalog.count(*)::int as seen,
  (extract(epoch from pg_catalog.max(due.at)) * 1000000)::bigint::text as after
from due;
