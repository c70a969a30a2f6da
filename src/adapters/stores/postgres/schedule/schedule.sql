-- Stored schedules. No statement is prepared: the table may grow faster than its statistics, and the writes run in the
-- application's transaction, which a lost prepared statement would abort.

-- name: schedule.first_due
-- prepared: no
-- Jumps from kind to kind in the index.
with recursive earliest as (
  (select kind, due_at from :schema.schedule order by kind, due_at limit 1)
  union all
  select following.kind, following.due_at
  from earliest
  cross join lateral (
    select kind, due_at from :schema.schedule where kind > earliest.kind order by kind, due_at limit 1
  ) following
)
select kind, extract(epoch from due_at) * 1000 as due_at_ms, extract(epoch from pg_catalog.statement_timestamp()) * 1000 as now_ms
from earliest;

-- name: schedule.due
-- prepared: no
-- Schedules wait in a copy, and while a new server is checked: that check reads the ticks of a lost window from their positions.
-- The lock ends with the statement. It only keeps the rows of a long transaction from filling every batch.
with due as (
  select *
  from :schema.schedule
  where kind = :kind::text and due_at <= pg_catalog.statement_timestamp()
  order by due_at
  limit case when :schema.refuse_copy() and :schema.server_is_checked() then :limit::integer end
  for update skip locked
)
select id::text as id, token::text as token, kind, scope, key, position, payload, is_listed,
  extract(epoch from due_at) * 1000 as due_at_ms, extract(epoch from pg_catalog.statement_timestamp()) * 1000 as now_ms
from (
  select *, pg_catalog.sum(pg_catalog.octet_length(payload)) over (order by due_at rows unbounded preceding) as bytes from due
) summed
where bytes - pg_catalog.octet_length(payload) < :bytesMax::bigint
order by due_at;

-- name: schedule.listed
-- prepared: no
select kind, position from :schema.schedule where is_listed order by due_at limit :limit::integer;

-- name: schedule.page
-- prepared: no
-- A comma, a quote or a closing bracket follows the start of a scope, and `^` comes after each.
select id::text as id, token::text as token, kind, scope, key, position, is_listed, extract(epoch from due_at) * 1000 as due_at_ms,
  case when :withPayload::boolean then payload else '' end as payload
from :schema.schedule
where scope > :scopeStart::text and scope < :scopeStart || '^' and (scope, id) > (:afterScope::text, :afterId::uuid)
  and (:id::uuid is null or id = :id)
  and (:kind::text is null or kind = :kind)
  and (:dueByMs::float8 is null or is_listed or due_at <= pg_catalog.to_timestamp(:dueByMs / 1000))
order by scope, schedule.id
limit :limit::integer;

-- name: schedule.lock
-- prepared: no
select id::text as id, token::text as token, kind, scope, key, position, payload, is_listed,
  extract(epoch from due_at) * 1000 as due_at_ms, extract(epoch from pg_catalog.clock_timestamp()) * 1000 as now_ms
from (select) one
left join (select * from :schema.schedule where id = :id::uuid for update) locked on true;

-- name: schedule.put
-- prepared: no
insert into :schema.schedule (id, token, due_at, is_listed, kind, scope, key, position, payload)
values (:id::uuid, :token::uuid, pg_catalog.to_timestamp(:dueAtMs::float8 / 1000), :isListed::boolean, :kind::text, :scope::text,
  :key::text, :position::text, :payload::text)
on conflict (id) do update
  set token = excluded.token, due_at = excluded.due_at, is_listed = excluded.is_listed, position = excluded.position,
    payload = excluded.payload;

-- name: schedule.move
-- prepared: no
-- The moves are a JSON list.
with moved as materialized (
  select move.*
  from pg_catalog.json_to_recordset(:moves::text::json)
    as move (id uuid, "from" uuid, token uuid, position text, payload text, "dueAtMs" float8, "isListed" boolean)
  cross join lateral (select from :schema.schedule where id = move.id and token = move."from" for update skip locked) locked
)
update :schema.schedule
set token = moved.token, position = moved.position, payload = coalesce(moved.payload, schedule.payload),
  due_at = pg_catalog.to_timestamp(moved."dueAtMs" / 1000), is_listed = moved."isListed"
from moved
where schedule.id = moved.id and schedule.id = any(array(select id from moved))
returning schedule.id::text as id;

-- name: schedule.remove
-- prepared: no
-- The ids are a JSON list.
delete from :schema.schedule
where id = any(array(select pg_catalog.json_array_elements_text(:ids::text::json)::uuid))
returning id::text as id;
