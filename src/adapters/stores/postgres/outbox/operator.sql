-- Views and acts of operators. Every act writes its audit rows in the same statement (I16).
--
-- The condition with `lock_timeout` is always true, and is evaluated before the first row. Without it, an act that
-- waits for a lock would take effect after its caller has given up. ./parking.sql explains the conditions with `-1`.

-- name: outbox.pending
-- prepared: no
-- Reads only the first row of each lane, so a health check stays cheap with any backlog.
with lanes as (
  select lane, owner is not null and lease_until > pg_catalog.clock_timestamp() as alive from :schema.outbox_lane
  where :schema.sees_outbox()
), ages as (
  select lanes.lane, lanes.alive,
    (select created_at from :schema.outbox
      where outbox.lane = lanes.lane order by outbox.lane, outbox.seq limit 1) as oldest,
    (select created_at from :schema.outbox_parked parked
      where parked.lane = lanes.lane order by parked.lane, parked.seq limit 1) as parked
  from lanes
)
select pg_catalog.floor(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) * 1000)::bigint::text as now_ms,
  pg_catalog.floor(pg_catalog.date_part('epoch', pg_catalog.min(oldest)) * 1000)::bigint::text as oldest_ms,
  pg_catalog.floor(pg_catalog.date_part('epoch', pg_catalog.min(parked)) * 1000)::bigint::text as parked_ms,
  (select pg_catalog.floor(pg_catalog.date_part('epoch', pg_catalog.min(quarantined_at)) * 1000)::bigint
    from :schema.outbox_quarantine)::text as quarantined_ms,
  coalesce(pg_catalog.bool_or(alive), false) as alive,
  coalesce(pg_catalog.array_agg(lane order by lane)
    filter (where not alive and (oldest is not null or parked is not null)), '{}')::int[] as without_owner
from ages;

-- name: outbox.quarantined
select lane, seq::text as seq, id::text as id, topic, attempts, reason, stops_key, /* data */ last_error, /* data */ history,
  pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
  pg_catalog.floor(pg_catalog.date_part('epoch', quarantined_at) * 1000)::bigint::text as quarantined_at_ms,
  case when stops_key then (
    select pg_catalog.count(*) from :schema.outbox_parked later
    where later.lane = entry.lane and later.ordering_key = entry.ordering_key and later.seq > entry.seq
  ) end as waiting_behind
from :schema.outbox_quarantine entry
where (:ids::uuid[] is null or id = any(:ids::uuid[]))
order by quarantined_at, lane, seq
limit :limit::int;

-- name: outbox.redrive
-- Locks the lanes first, so that no statement of their owners runs in between. A quarantined row whose key is stopped
-- is parked, which keeps the order of the key; any other returns to the outbox. A parked row becomes due.
-- The audit is never erased, so it gets no error text.
-- `is true` keeps the lane out of the index conditions: with old statistics the planner would walk that lane instead of
-- searching the ids. The audit is read in the statement's snapshot, so `oncePerReason` also leaves out a row that has
-- changed since.
with chosen as materialized (
  select * from (
    select lane, id, null as next_at from :schema.outbox_quarantine where id = any(:ids::uuid[])
    union all
    select lane, id, next_at from :schema.outbox_parked where id = any(:ids::uuid[])
  ) aside
  where not :oncePerReason::boolean or (
    select true from :schema.audit
    where pg_catalog.left(subject, 36) = aside.id::text and act = 'outbox.redrive' and reason = :reason::text
    limit 1
  ) is null
), lanes as materialized (
  select lane, case when owner is null or lease_until <= pg_catalog.clock_timestamp() then fence end as idle_fence
  from :schema.outbox_lane
  where lane in (select lane from chosen) and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  order by lane
  for update
), deleted as (
  delete from :schema.outbox_quarantine quarantine using lanes
  where (quarantine.lane = lanes.lane) is true and quarantine.id = any(:ids::uuid[])
    and (not :oncePerReason::boolean or quarantine.id in (select id from chosen))
  returning quarantine.*, quarantine.stops_key or exists (
    select 1 from :schema.outbox_parked parked
    where parked.lane = quarantine.lane and parked.ordering_key = quarantine.ordering_key
      and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
    offset 0
  ) as aside
), remembered as (
  insert into :schema.undo (act, subject, former)
  select 'outbox.redrive', deleted.id::text,
    pg_catalog.to_jsonb(deleted) - 'payload' - 'headers' || pg_catalog.jsonb_build_object('idleFence', lanes.idle_fence)
  from deleted
  join lanes on lanes.lane = deleted.lane
), to_parked as (
  insert into :schema.outbox_parked
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at, next_at, reason)
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    pg_catalog.clock_timestamp(), 'redriven'
  from deleted
  where aside
), to_outbox as (
  insert into :schema.outbox (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
  overriding system value
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from deleted
  where not aside
), made_due as (
  update :schema.outbox_parked parked set next_at = pg_catalog.clock_timestamp(), attempts = 0, reason = 'redriven'
  from lanes
  where (parked.lane = lanes.lane) is true and parked.id = any(:ids::uuid[])
    and (not :oncePerReason::boolean or (parked.id, parked.next_at) in (select id, next_at from chosen))
    and (parked.reason <> 'redriven' or parked.next_at > pg_catalog.clock_timestamp())
  returning parked.id, parked.lane, parked.seq
), redriven as (
  select id, attempts, reason from deleted
  union all
  select made_due.id, former.attempts, former.reason
  from made_due, lateral (
    select attempts, reason from :schema.outbox_parked
    where id = made_due.id and ((lane, seq) = (made_due.lane, made_due.seq)) is true offset 0
  ) former
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'outbox.redrive', redriven.id::text, :reason::text,
    pg_catalog.json_build_object('was', redriven.reason, 'attempts', redriven.attempts)::text
  from redriven
)
select redriven.id::text as id from redriven;

-- name: outbox.discard
with deleted as (
  delete from :schema.outbox_quarantine
  where id = any(:ids::uuid[]) and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  returning *
), remembered as (
  insert into :schema.undo (act, subject, former)
  select 'outbox.discard', deleted.id::text, pg_catalog.to_jsonb(deleted) || pg_catalog.jsonb_build_object('follower', (
    select pg_catalog.min(parked.seq) from :schema.outbox_parked parked
    where deleted.stops_key and parked.lane = deleted.lane and parked.ordering_key = deleted.ordering_key
      and parked.seq > deleted.seq
      and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
  ), 'idleFence', (
    select fence from :schema.outbox_lane
    where lane = deleted.lane and (owner is null or lease_until <= pg_catalog.clock_timestamp())
  ))
  from deleted
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'outbox.discard', deleted.id::text, :reason::text,
    pg_catalog.json_build_object('was', deleted.reason, 'attempts', deleted.attempts, 'topic', deleted.topic)::text
  from deleted
)
select deleted.id::text as id from deleted;
