-- Progress. The two writes run in the application's transaction, which a lost prepared statement would abort.

-- name: job.progress_read
-- prepared: no
-- A schedule reads its row before each tick, so this is where it waits in a copy.
select server.standby, server.now_ms, progress.number::text as number, progress.position,
  extract(epoch from pg_catalog.clock_timestamp() - progress.advanced_at) * 1000 as age_ms,
  extract(epoch from pg_catalog.pg_postmaster_start_time())::text as started
from (
  select pg_catalog.pg_is_in_recovery() as standby, extract(epoch from pg_catalog.clock_timestamp()) * 1000 as now_ms
) server
left join :schema.progress on progress.id = :id::uuid
where case when progress.scope like '["schedule",%' then :schema.refuse_copy() else true end;

-- name: job.progress_first
-- prepared: no
insert into :schema.progress (id, position, scope, name, number)
values (:id::uuid, :position::text, :scope::text, :name::text, 1)
on conflict (id) do nothing
returning number::text;

-- name: job.progress_next
-- prepared: no
-- The number is the fence: it no longer matches if another process has advanced. After a fail-over, another process may have
-- come to the same number with another position, so a number from another server never matches.
select number::text from :schema.progress_next(
  :id::uuid,
  case when (:readOn::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true then :from::bigint end,
  :position::text
) as number;

-- name: job.progress_schedules
-- prepared: no
-- The condition is that of the index progress_schedules.
select id::text as id, scope, name, number::text as number, position,
  extract(epoch from pg_catalog.statement_timestamp()) * 1000 as now_ms
from :schema.progress
where scope like '["schedule",%'
order by progress.id
limit :limit::int;
