-- The searches of erasing. Like ./eraser.sql, each statement walks one page of its table.

-- name: search.operations
-- prepared: no
-- The last row of the page is always returned, because it says where the next page begins.
with page as materialized (
  select id, scope, kind, state in ('succeeded', 'rejected') as is_finished, fingerprint = '' as is_erased,
    pg_catalog.starts_with(scope, :scopeStart::text) or :marks::text[] is not null
      and coalesce(pg_catalog.string_to_array(causes, ' ') && :marks::text[], started_by is not null) as is_found,
    member_digests, started_by, causes, parent, parent_start_ms,
    response is not null or payload is not null as has_more,
    case when state in ('succeeded', 'rejected') then outcome else payload end as content
  from :schema.operation
  where id >= :first::uuid and id <= :last::uuid and id is distinct from :after::uuid
  order by id
  limit :limit::int
)
select id::text as id, scope, kind, is_found, is_finished, is_erased, (select pg_catalog.count(*) from page)::int as seen,
  started_by, causes, parent, parent_start_ms,
  not is_erased and (not is_finished or content is not null or has_more
    or (select true from :schema.step where operation_id = page.id and (result is not null or request is not null) limit 1)
    or (select true from :schema.job_event where operation_id = page.id and detail is not null
      and event not in ('resolved', 'undone', 'replaced', 'unaccounted') limit 1)) as has_data,
  kind is not null and id::text ~ '^.{14}4.{4}[89ab]'
    and (select true from :schema.job_latest where series = page.id) is null
    and (select true from :schema.job_latest where job = page.id limit 1) is null as may_be_old_run,
  case when :withContent::boolean then member_digests end as digests,
  case when :withContent::boolean and pg_catalog.octet_length(content) <= :bytesMax::int then content end as content
from page
where is_found or id = (select id from page order by id desc limit 1)
order by page.id;

-- name: search.newest_run
-- prepared: no
select job::text as id from :schema.job_latest where series = :id::uuid;

-- name: search.streams
-- prepared: no
with page as materialized (
  select id, scope, position <> '' and pg_catalog.starts_with(scope, :scopeStart::text) as is_found
  from :schema.progress
  where id >= :first::uuid and id <= :last::uuid and id is distinct from :after::uuid
  order by id
  limit :limit::int
)
select id::text as id, scope, is_found, (select pg_catalog.count(*) from page)::int as seen
from page
where is_found or id = (select id from page order by id desc limit 1)
order by page.id;

-- name: search.erase_stream
-- prepared: no
with erased as (
  update :schema.progress set position = '', number = number + 1
  where id = :id::uuid and position <> '' and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  returning id
)
insert into :schema.audit (actor, act, subject, reason)
select :actor::text, 'stream.erase', id::text, :reason::text from erased
returning subject;

-- name: search.forget_acts
-- prepared: no
-- The rows stay, so that `undo` still names its obstacle. A redrive is over if undo_outbox or undo_inbox would not find its message.
update :schema.undo
set former = (former - array['ordering_key', 'last_error', 'history', 'payload', 'step']) #- '{job,reason}'
where (former ? 'history' or former -> 'job' ? 'reason')
  and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  and case
    when act = 'outbox.redrive' then
      (select true from :schema.outbox where (lane, seq) = ((former ->> 'lane')::smallint, (former ->> 'seq')::bigint)) is null
      and (select true from :schema.outbox_parked
        where (lane, seq) = ((former ->> 'lane')::smallint, (former ->> 'seq')::bigint)) is null
    when act = 'inbox.redrive' then
      (select true from :schema.inbox_waiting where id = (former ->> 'mark_id')::uuid and created_at <= undo.at) is null
    when former ? 'job' then (select true from :schema.operation where id = (former -> 'job' ->> 'id')::uuid) is null
  end;
