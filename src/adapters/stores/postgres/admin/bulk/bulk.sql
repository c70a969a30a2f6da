-- Pages and acts of once.admin.bulk. A page continues in an index, and reads no payload. ../../connection/restricted-role.ts
-- explains the columns that are marked as data, and ../../outbox/operator.sql the conditions with `lock_timeout` and `is true`.
-- A page that is only shown has an empty reason, and skips the look-ups that an act needs.

-- name: bulk.operations
-- prepared: no
-- The position has the time in microseconds, because its text would depend on the session's settings.
select id, (extract(epoch from created_at) * 1000000)::bigint || ' ' || id as position, kind as name, scope,
  case when :reason::text <> '' then :schema.operation_version(id) end as version,
  case when kind_version < 0 then 'cancelled' when failures > 0 or claims > 2 then 'failed' else 'none' end as cause,
  /* data */ reason, extract(epoch from created_at) * 1000 as since_ms, (
    select true from (select at, act, /* data */ subject, /* data */ reason from :schema.audit) audit
    where pg_catalog.left(subject, 36) = job.id::text and act = 'operation.redrive' and audit.reason = :reason::text
      and audit.at >= job.created_at and :reason::text <> ''
    limit 1
  ) as was_redriven
from :schema.operation job
where expires_at = 'infinity' and state = :state:: :schema.operation_state
  -- The two cases of `due_at` lead to the indexes operation_due and operation_troubled.
  and (:kind::text is null or kind = :kind::text and (due_at is not null or due_at is null))
  and (not :isFailed::boolean or failures > 0 or claims > 2)
  and (created_at, id) > ((select timestamptz 'epoch' + :afterMicros::bigint * interval '1 microsecond'), :afterId::uuid)
order by created_at, id
limit :limit::int;

-- name: bulk.outbox_quarantine
-- prepared: no
select id, lane || ' ' || seq as position, topic as name, reason as cause, /* data */ last_error,
  extract(epoch from quarantined_at) * 1000 as since_ms, (
    select true from (select at, act, /* data */ subject, /* data */ reason from :schema.audit) audit
    where pg_catalog.left(subject, 36) = message.id::text and act = 'outbox.redrive' and audit.reason = :reason::text
      and :reason::text <> ''
    limit 1
  ) as was_redriven
from :schema.outbox_quarantine message
where (lane, seq) > (:afterLane::smallint, :afterSeq::bigint)
order by lane, seq
limit :limit::int;

-- name: bulk.outbox_parked
-- prepared: no
select id, lane || ' ' || seq as position, topic as name, reason as cause, /* data */ last_error,
  extract(epoch from created_at) * 1000 as since_ms, (
    select true from (select at, act, /* data */ subject, /* data */ reason from :schema.audit) audit
    where pg_catalog.left(subject, 36) = message.id::text and act = 'outbox.redrive' and audit.reason = :reason::text
      and :reason::text <> ''
    limit 1
  ) as was_redriven
from :schema.outbox_parked message
where (lane, seq) > (:afterLane::smallint, :afterSeq::bigint)
order by lane, seq
limit :limit::int;

-- name: bulk.inbox_waiting
-- prepared: no
-- `seq > 0` is the condition of the index inbox_waiting_oldest.
select id, seq || ' ' || consumer as position, topic as name, type, consumer, message_id, reason as cause, last_error,
  extract(epoch from created_at) * 1000 as since_ms,
  :reason::text <> '' and history::jsonb @> pg_catalog.jsonb_build_array(
    pg_catalog.jsonb_build_object('event', 'redriven', 'reason', :reason::text)
  ) as was_redriven
from (
  select id, seq, consumer, topic, type, message_id, reason, created_at, /* data */ last_error, /* data */ history
  from :schema.inbox_waiting
  where (consumer, seq) > (:afterConsumer::text, :afterSeq::bigint) and seq > 0
  order by consumer, seq
  limit :limit::int
) page
order by consumer, seq;

-- name: bulk.redrive_waiting
-- prepared: no
-- The reason stays `failed`: with `redriven`, an undo of an earlier redrive would take the row for untouched.
-- This and the next statement wait for a lock, because a consumer briefly holds a row while it puts the followers to sleep.
with free as materialized (
  select id, attempts from :schema.inbox_waiting
  where id = any(:ids::uuid[]) and (owner is null and reason = 'failed') is true and not history @> pg_catalog.jsonb_build_array(
    pg_catalog.jsonb_build_object('event', 'redriven', 'reason', :reason::text)
  ) and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  order by seq
  for no key update
), made_due as (
  update :schema.inbox_waiting
  set attempts = 0, due_at = least(due_at, pg_catalog.clock_timestamp()),
    history = :schema.inbox_history(history, pg_catalog.jsonb_build_object(
      'at', pg_catalog.clock_timestamp(), 'event', 'redriven', 'by', :actor::text, 'reason', :reason::text
    ))
  where id = any(array(select id from free))
  returning id, consumer, message_id
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'inbox.redrive', consumer || '/' || id, :reason::text,
    pg_catalog.json_build_object('was', 'failed', 'attempts', attempts, 'messageId', message_id)::text
  from made_due join free using (id)
)
select id from made_due;

-- name: bulk.set_aside_inbox
-- prepared: no
-- The delete wakes the next row of the key.
with moved as (
  delete from :schema.inbox_waiting
  where id = any(array(
    select id from :schema.inbox_waiting
    where id = any(:ids::uuid[]) and owner is null and reason <> 'quarantined'
      and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
    order by seq
    for update
  ))
  returning *
), entries as (
  insert into :schema.inbox_quarantine (
    mark_id, reason, received_at, consumer, message_id, source, fingerprint, attempts,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error, history
  )
  select id, 'refused', created_at, consumer, message_id, source, fingerprint, attempts,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body, :error::text, history
  from moved
  order by seq
  returning id, mark_id, consumer, message_id
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'inbox.quarantine', consumer || '/' || mark_id, :reason::text,
    pg_catalog.json_build_object('quarantine', id, 'messageId', message_id)::text
  from entries
)
select id::text from entries;

-- name: bulk.set_aside_outbox
-- prepared: no
-- A relay reads due rows without a lock. While the lanes are locked, none can take a lane or make a row due.
with lanes as materialized (
  select lane, owner is null or lease_until <= pg_catalog.clock_timestamp() as is_idle
  from :schema.outbox_lane
  where lane in (select lane from :schema.outbox_parked where id = any(:ids::uuid[]))
    and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  order by lane
  for update
), moved as (
  delete from :schema.outbox_parked parked using lanes
  where (parked.lane = lanes.lane) is true and parked.id = any(:ids::uuid[])
    and (is_idle or next_at is null or next_at > pg_catalog.clock_timestamp() + :marginMs::bigint * interval '1 millisecond')
  returning parked.*
), entries as (
  insert into :schema.outbox_quarantine (
    lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    attempts, reason, last_error, stops_key, history
  )
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    attempts, 'invalid', :error::text, ordering_key is not null, pg_catalog.json_build_object(
      'parked', pg_catalog.json_build_object('parkedAt', parked_at, 'attempts', attempts, 'lastError', last_error)
    )::text
  from moved
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'outbox.quarantine', id::text, :reason::text, pg_catalog.json_build_object('was', reason)::text
  from moved
)
select id from moved;
