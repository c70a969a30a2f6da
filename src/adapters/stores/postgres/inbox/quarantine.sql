-- Quarantine: messages that wait for an operator. These statements are rare, so none is prepared.
--
-- An operator's act waits two seconds for a lock and then fails (55P03). Otherwise it could take effect after its caller
-- has timed out.

-- name: inbox.quarantine
-- prepared: no
-- A message whose acknowledgement was lost keeps its one entry. Equal first deliveries without an id get an entry each.
-- A message that was applied before stops no key. The time of its row is not after that of its entry, as `undo_inbox` expects.
with fresh as materialized (
  select * from unnest(
    :ids::uuid[], :consumers::text[], :sources::text[], :messageIds::text[], :fingerprints::bytea[], :reasons::text[],
    :attempts::int[], :queues::text[], :topics::text[], :types::text[], :contentTypes::text[], :orderingKeys::text[],
    :sentAtMs::float8[], :transports::text[], :bodies::bytea[], :errors::text[], :redelivered::boolean[], :stopsKeys::boolean[]
  ) with ordinality as given(
    mark_id, consumer, source, message_id, fingerprint, reason,
    attempts, queue, topic, type, content_type, ordering_key,
    sent_at_ms, transport, body, error, redelivered, stops_key, position
  )
  where not exists (
    select from :schema.inbox_quarantine entry
    where entry.mark_id = given.mark_id and entry.fingerprint = given.fingerprint
      and (given.message_id is not null or given.redelivered)
  )
), stopping as (
  insert into :schema.inbox_waiting (
    id, reason, due_at, created_at, consumer, message_id, source, fingerprint, attempts,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error
  )
  select mark_id, 'quarantined', 'epoch', pg_catalog.now(), consumer, coalesce(message_id, ''), source, fingerprint, attempts,
    queue, topic, type, content_type, ordering_key, pg_catalog.to_timestamp(sent_at_ms / 1000), transport, body, error
  from fresh
  where stops_key and ordering_key is not null and (select true from :schema.inbox mark where mark.id = fresh.mark_id) is null
  order by position
  on conflict (id) do nothing
)
insert into :schema.inbox_quarantine (
  mark_id, reason, received_at, consumer, message_id, source, fingerprint, attempts,
  queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error, history
)
select mark_id, reason, pg_catalog.clock_timestamp(), consumer, message_id, source, fingerprint, attempts,
  queue, topic, type, content_type, ordering_key, pg_catalog.to_timestamp(sent_at_ms / 1000), transport, body, error,
  pg_catalog.jsonb_build_array(pg_catalog.jsonb_build_object(
    'attempt', attempts, 'at', pg_catalog.clock_timestamp(), 'event', 'quarantined', 'reason', reason,
    'error', pg_catalog.split_part(error, pg_catalog.chr(30), 1)
  ))
from fresh
order by position;

-- name: inbox.quarantine_claimed
-- prepared: no
-- Moves a waiting row, unless its claim was taken over. A row that stops its key is copied instead, unless it has an entry already.
with deleted as (
  delete from :schema.inbox_waiting
  where id = :id::uuid and owner = :owner::uuid and attempts = :attempts::int and not (:stopsKey::boolean and ordering_key is not null)
  returning *
), stopping as (
  update :schema.inbox_waiting
  set reason = 'quarantined', owner = null, due_at = 'epoch', attempts = :attempt::int, last_error = coalesce(:error::text, last_error)
  where id = :id::uuid and owner = :owner::uuid and attempts = :attempts::int and :stopsKey::boolean and ordering_key is not null
  returning *
), moved as (
  table deleted union all table stopping
), entered as (
  insert into :schema.inbox_quarantine (
    mark_id, reason, received_at, consumer, message_id, source, fingerprint, attempts,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error, history
  )
  select id, :reason::text, created_at, consumer, message_id, source, fingerprint, :attempt::int,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body, coalesce(:error::text, last_error),
    :schema.inbox_history(history, pg_catalog.jsonb_build_object(
      'attempt', :attempt::int, 'at', pg_catalog.clock_timestamp(), 'event', 'quarantined', 'reason', :reason::text,
      'error', pg_catalog.split_part(:error::text, pg_catalog.chr(30), 1)
    ))
  from moved
  where reason <> 'quarantined' or not exists (
    select from :schema.inbox_quarantine entry where entry.mark_id = :id::uuid and entry.fingerprint = moved.fingerprint
  )
)
select id from moved;

-- name: inbox.redrive
-- prepared: no
-- The lock limit is set in an argument, so it is in force before the function starts.
with answers as materialized (
  select given, result
  from :schema.inbox_redrive(
    case when (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null then :ids::bigint[] end,
    :override::boolean, :actor::text, :reason::text
  )
), remembered as (
  -- The statement's snapshot still has the entries that the function deletes.
  insert into :schema.undo (act, subject, former)
  select 'inbox.redrive', entry.id::text, pg_catalog.to_jsonb(entry) - 'body' - 'transport'
  from answers
  join :schema.inbox_quarantine entry on entry.id = answers.given
  where answers.result = 'redriven'
)
select given, result from answers;

-- name: inbox.discard_quarantined
-- prepared: no
-- One statement, so no entry is deleted without its audit row. (I16)
with discarded as (
  delete from :schema.inbox_quarantine
  where id = any(:ids::bigint[]) and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  returning *
), remembered as (
  insert into :schema.undo (act, subject, former)
  select 'inbox.discard', id::text, pg_catalog.to_jsonb(discarded)
    || pg_catalog.jsonb_build_object('marked', (select true from :schema.inbox mark where mark.id = discarded.mark_id))
  from discarded
), audited as (
  insert into :schema.audit (actor, act, subject, reason, detail)
  select :actor::text, 'inbox.discard', consumer || '/' || mark_id, :reason::text, pg_catalog.json_build_object(
    'quarantine', id, 'was', reason, 'attempts', attempts,
    'topic', topic, 'source', source, 'messageId', message_id
  )::text
  from discarded
)
select id::text as id from discarded;

-- name: inbox.list_quarantine
-- prepared: no
-- An entry with other content than the row is a mismatch. A role that only reads may not compare the fingerprints.
select id, mark_id, consumer, source, message_id, type, topic, ordering_key, reason, attempts,
  /* data */ last_error, /* data */ history,
  extract(epoch from received_at) * 1000 as received_at_ms, extract(epoch from quarantined_at) * 1000 as quarantined_at_ms,
  (
    select (
      select pg_catalog.count(*) from :schema.inbox_waiting later
      where later.consumer = own.consumer and later.ordering_key = own.ordering_key and later.seq > own.seq
    )
    from :schema.inbox_waiting own
    where own.id = entry.mark_id and own.reason = 'quarantined' and entry.reason <> 'mismatch'
  ) as waiting_behind
from :schema.inbox_quarantine entry
where (:consumer::text is null or consumer = :consumer::text) and id > :after::bigint
  and (:ids::bigint[] is null or id = any(:ids::bigint[]))
order by id
limit :limit::int;

-- name: inbox.read_quarantined
-- prepared: no
select queue, topic, type, content_type, ordering_key, extract(epoch from sent_at) * 1000 as sent_at_ms,
  transport, body
from :schema.inbox_quarantine
where id = :id::bigint;
