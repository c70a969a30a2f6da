-- Pauses. Each act and its audit entry are one statement.

-- name: control.pause
-- prepared: no
with paused as (
  insert into :schema.control as known (part, name, paused_until, paused_at, actor, reason)
  values (:part::text, :name::text, coalesce(pg_catalog.now() + :forMs::bigint * interval '1 millisecond', 'infinity'),
    pg_catalog.now(), :actor::text, :reason::text)
  on conflict (part, name) do update
  set paused_until = excluded.paused_until, actor = excluded.actor, reason = excluded.reason,
    paused_at = case when known.paused_until > excluded.paused_at then known.paused_at else excluded.paused_at end
)
insert into :schema.audit (actor, act, subject, reason, detail)
values (:actor::text, :act::text, :name::text, :reason::text, pg_catalog.json_build_object('forMs', :forMs::bigint)::text);

-- name: control.resume
-- prepared: no
with resumed as (
  update :schema.control set paused_until = null, paused_at = null, actor = null, reason = null
  where part = :part::text and name = :name::text and paused_until > pg_catalog.now()
  returning part
)
insert into :schema.audit (actor, act, subject, reason)
select :actor::text, :act::text, :name::text, :reason::text
where exists (select from resumed)
returning true as resumed;

-- name: control.pauses
-- prepared: no
select part, name, actor, /* data */ reason, extract(epoch from pg_catalog.now() - paused_at) * 1000 as age_ms,
  extract(epoch from nullif(paused_until, 'infinity') - pg_catalog.now()) * 1000 as ends_in_ms
from :schema.control
where paused_until > pg_catalog.now()
order by paused_at, name;
