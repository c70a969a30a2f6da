-- Waiting rows: messages that have left the broker and are not applied yet.
--
-- A claim sets `owner`, counts an attempt, and moves `due_at` to the end of its lease. Owner and attempts together are the
-- fence. A due row that still has an owner is a suspect: it may have crashed that owner's process.
--
-- A row behind another one of its key sleeps until that one leaves (`wakes` in schema/inbox.sql). Its `due_at` is 'epoch' meanwhile.
-- A row without a handler sleeps too, unless its type is too long for an index. So does the row of a quarantined message.
--
-- Updates name their ids in an array. If the table was empty when it was analysed, a join would walk the whole index.

-- name: inbox.lane_held
-- prepared: no
-- The fence of ../outbox/rows.sql. It takes no lock, so it does not wait for the lane's own statements.
select from :schema.outbox_lane
where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint and lease_until > pg_catalog.clock_timestamp()
  and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true;

-- name: inbox.wait
-- prepared: no
-- columns: id
-- The wait for locks is limited, because a frozen consumer may hold the row of the same message.
-- The last two parts return nothing. One stores the shared bodies, and one wakes the rows that were to sleep behind a message that
-- was not inserted.
-- For listeners, inbox.lane_held fills `held`: a consumer's role may not read the lanes. A null id means that the lane is lost.
with held as (select), stored as (
  insert into :schema.inbox_waiting (
    id, consumer, source, message_id, fingerprint, member_digests, reason, attempts, due_at,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error, history, wakes, body_id
  )
  select id, consumer, source, message_id, fingerprint, member_digests, reason, attempts,
    case
      when sleeps then 'epoch'
      when reason = 'no-handler' and due_in_ms = 0 and pg_catalog.octet_length(type) <= 255 then '1900-01-01 00:00+00'
      else pg_catalog.clock_timestamp() + due_in_ms * interval '1 millisecond'
    end,
    queue, topic, type, content_type, ordering_key, pg_catalog.to_timestamp(sent_at_ms / 1000),
    case when body_id is null then transport else :schema.inbox_body_mark(body_id) || transport end, body, error,
    case when error is null then '[]'::jsonb else pg_catalog.jsonb_build_array(pg_catalog.jsonb_build_object(
      'attempt', attempts, 'at', pg_catalog.clock_timestamp(), 'event', 'failed',
      'error', pg_catalog.split_part(error, pg_catalog.chr(30), 1)
    )) end, wakes, body_id
  from unnest(
    :ids::uuid[], :consumers::text[], :sources::text[], :messageIds::text[], :fingerprints::bytea[], :reasons::text[],
    :attempts::int[], :queues::text[], :topics::text[], :types::text[], :contentTypes::text[], :orderingKeys::text[],
    :sentAtMs::float8[], :transports::text[], :bodies::bytea[], :errors::text[], :dueInMs::bigint[],
    :memberDigests::bytea[], :sleeps::boolean[], :wakes::uuid[], :bodyIds::uuid[]
  ) with ordinality as given(
    id, consumer, source, message_id, fingerprint, reason,
    attempts, queue, topic, type, content_type, ordering_key,
    sent_at_ms, transport, body, error, due_in_ms, member_digests, sleeps, wakes, body_id, position
  )
  where (select pg_catalog.set_config('lock_timeout', '2s', true) from held) is not null
  order by position
  on conflict (id) do nothing
  returning id, wakes, body_id
)
select id from stored
union all select null where not exists (select from held)
union all
select null where :bodyIds::uuid[] is not null
  and not :schema.inbox_keep_bodies(:sharedIds::uuid[], :sharedBodies::bytea[], array(select body_id from stored))
union all
select null where case when (select pg_catalog.count(*) from stored) < pg_catalog.cardinality(:ids::uuid[]) then
  :schema.inbox_wake(array(
    select wakes from (select * from unnest(:ids::uuid[], :wakes::uuid[]) except select id, wakes from stored) as skipped(id, wakes)
    intersect select id from stored
  )) is null
end;

-- name: inbox.waiting_fingerprints
-- prepared: no
-- It updates every row: the message is acknowledged after this answer, so its row must be on disk.
-- The copy of a quarantined message gets new attempts in that message's place.
-- Rows are locked in the order of their key, as by a delete that wakes the next one.
update :schema.inbox_waiting set (reason, attempts, due_at) = (
  select case when is_copy then 'behind' else reason end, case when is_copy then 0 else attempts end,
    case when is_copy then pg_catalog.clock_timestamp() else due_at end
  from (select reason = 'quarantined' and fingerprint = any(:fingerprints::bytea[]) as is_copy) given
)
where id = any(array(
  select id from :schema.inbox_waiting
  where id = any(:ids::uuid[]) and (select pg_catalog.set_config('lock_timeout', '2s', true)) is not null
  order by seq
  for no key update
))
returning id, fingerprint;

-- name: inbox.claim
-- Stores a redelivered message as a claimed row before it runs. Its function lists the answers.
select :schema.inbox_claim(
  :id::uuid, :lockHigh::int, :lockLow::int, :consumer::text, :source::text, :messageId::text, :fingerprint::bytea,
  :owner::uuid, :leaseMs::bigint, :queue::text, :topic::text, :type::text, :contentType::text, :orderingKey::text,
  pg_catalog.to_timestamp(:sentAtMs::float8 / 1000), :transport::text, :body::bytea
) as answer;

-- name: inbox.claim_due
-- Its function explains the answer. If it claims nothing, it returns one row with a null id.
select paused, r_suspects as suspects, r_more as more, id, consumer, source, message_id, fingerprint, reason, attempts, override,
  queue, topic, type, content_type, ordering_key, extract(epoch from sent_at) * 1000 as sent_at_ms, transport, body, body_id, seq,
  r_entries::float8 as entries, extract(epoch from r_oldest_at) * 1000 as oldest_at_ms
from (
  select paused, r_suspects, r_more, r_entries, r_oldest_at, (r_claimed).*
  from (
    select exists (
      select from :schema.control where part = 'consumer' and name = :consumer::text and paused_until > pg_catalog.now()
    ) as paused where :schema.refuse_copy() offset 0
  ) control, :schema.inbox_claim_due(
    :consumer::text, :owner::uuid, :leaseMs::bigint, case when paused then 0 else :limit::int end,
    :except::uuid[], :types::text[], :headsOnly::boolean, :sleepMax::int, :lowWaterMarkMs::float8, :held::uuid[]
  )
) claimed;

-- name: inbox.due_consumers
-- prepared: no
-- Rows that sleep count too, because a claim may wake or take them.
-- On a standby, or in another environment (../admin/move/move.sql), all are due, so that their claims report the error.
select given.consumer, r_entries::float8 as entries, extract(epoch from r_oldest_at) * 1000 as oldest_at_ms,
  pg_catalog.current_setting('transaction_read_only') = 'on' or :environment::text is not null and :environment::text is distinct from (
    select position::json #>> '{}' from :schema.progress where id = '00000000-0000-0000-0000-000000000000'
  ) or r_due_at is not null or given.consumer = any(array(
    select name from :schema.control where part = 'consumer' and paused_until > pg_catalog.now()
  )) as is_due
from unnest(:consumers::text[], :lowWaterMarksMs::float8[]) as given(consumer, low_water_mark_ms),
  :schema.inbox_front(given.consumer, null, '-infinity', pg_catalog.clock_timestamp(), low_water_mark_ms, null);

-- name: inbox.claim_suspect
-- prepared: no
-- One row at a time, so that another crash costs no other message an attempt.
with suspect as (
  select waiting.id from :schema.inbox_waiting waiting
  where waiting.consumer = :consumer::text
    and waiting.due_at > 'epoch' and waiting.due_at <= (select pg_catalog.clock_timestamp())
    and waiting.id <> all(:except::uuid[]) and waiting.owner is not null
    and (waiting.reason <> 'no-handler' or :types::text[] is null or waiting.type = any(:types::text[]))
    and (not :headsOnly::boolean or waiting.ordering_key is null or (
      select earlier.seq from :schema.inbox_waiting earlier
      where earlier.consumer = waiting.consumer and earlier.ordering_key = waiting.ordering_key and earlier.seq < waiting.seq
      order by earlier.seq desc limit 1
    ) is null)
  order by waiting.due_at
  limit 1
  for update of waiting skip locked
), claimed as (
  update :schema.inbox_waiting waiting
  set due_at = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    owner = :owner::uuid, attempts = attempts + 1,
    history = :schema.inbox_history(history, pg_catalog.jsonb_build_object(
      'attempt', attempts, 'at', pg_catalog.clock_timestamp(), 'event', 'vanished'
    ))
  where waiting.id = (select id from suspect)
  returning waiting
)
select id, consumer, source, message_id, fingerprint, reason, attempts, override, queue, topic, type,
  content_type, ordering_key, extract(epoch from sent_at) * 1000 as sent_at_ms, transport, body, body_id, seq
from claimed, :schema.inbox_whole(claimed.waiting);

-- name: inbox.renew
-- prepared: no
-- Returns the claims that were not taken over. It locks in the order of the ids, like the seal of a batch.
update :schema.inbox_waiting waiting
set due_at = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond'
from unnest(:ids::uuid[], :owners::uuid[], :attempts::int[]) as claim(id, owner, attempts)
where waiting.id = any(array(select id from :schema.inbox_waiting where id = any(:ids::uuid[]) order by id for update))
  and waiting.id = claim.id and waiting.owner = claim.owner and waiting.attempts = claim.attempts
returning waiting.id;

-- name: inbox.renew_unheld
-- prepared: no
-- The same if handlers lock their rows (inbox.hold). A locked row needs no renewal, because no other process can claim it.
with ours as (
  select id from :schema.inbox_waiting
  where id = any(:ids::uuid[]) and (id, owner, attempts) in (select * from unnest(:ids::uuid[], :owners::uuid[], :attempts::int[]))
), renewed as (
  update :schema.inbox_waiting
  set due_at = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond'
  where id = any(array(select id from :schema.inbox_waiting where id = any(:ids::uuid[]) for update skip locked))
    and (id, owner, attempts) in (select * from unnest(:ids::uuid[], :owners::uuid[], :attempts::int[]))
)
select id from ours;

-- name: inbox.postpone
-- prepared: no
-- Only a failure counts as an attempt.
update :schema.inbox_waiting
set owner = null,
  reason = :reason::text,
  due_at = case
    when :reason::text = 'no-handler' and :dueInMs::bigint = 0 and pg_catalog.octet_length(type) <= 255 then '1900-01-01 00:00+00'
    else pg_catalog.clock_timestamp() + :dueInMs::bigint * interval '1 millisecond'
  end,
  attempts = case when :reason::text = 'failed' then :attempt::int else :attempt::int - 1 end,
  last_error = coalesce(:error::text, last_error),
  history = case when :error::text is null then history else :schema.inbox_history(history, pg_catalog.jsonb_build_object(
    'attempt', :attempt::int, 'at', pg_catalog.clock_timestamp(), 'event', 'failed',
    'error', pg_catalog.split_part(:error::text, pg_catalog.chr(30), 1)
  )) end
where id = :id::uuid and owner = :owner::uuid and attempts = :attempts::int;

-- name: inbox.release
-- prepared: no
-- Gives claims back, together with the attempts that they counted. A prefetched row also gets back its place.
update :schema.inbox_waiting waiting
set owner = null, attempts = claim.before,
  due_at = case
    when :dueInMs::bigint = 0 and claim.before = claim.attempts then least(created_at, pg_catalog.clock_timestamp())
    else pg_catalog.clock_timestamp() + :dueInMs::bigint * interval '1 millisecond'
  end
from unnest(:ids::uuid[], :owners::uuid[], :attempts::int[], :before::int[]) as claim(id, owner, attempts, before)
where waiting.id = any(:ids::uuid[])
  and waiting.id = claim.id and waiting.owner = claim.owner and waiting.attempts = claim.attempts;

-- name: inbox.discard
-- prepared: no
-- For a claimed message that turns out to be a duplicate.
delete from :schema.inbox_waiting
where id = :id::uuid and owner = :owner::uuid and attempts = :attempts::int;

-- name: inbox.set_aside
-- prepared: no
-- The key of such a row moves to its history. It has its own id in `wakes`, so no claim can put another row to sleep behind it.
with found as (
  select id, wakes from :schema.inbox_waiting
  where consumer = :consumer::text and ordering_key is not null and reason = 'no-handler' and owner is null
    and coalesce(type, '') <> all(:handled::text[]) and (:id::uuid is null or id = :id::uuid)
  limit :limit::int for update
), aside as (
  update :schema.inbox_waiting
  set ordering_key = null, wakes = id, history = :schema.inbox_history(history, pg_catalog.jsonb_build_object(
    'at', pg_catalog.clock_timestamp(), 'event', 'setAside', 'orderingKey', ordering_key
  ))
  where id = any(array(select id from found))
  returning 1
)
select pg_catalog.count(*) as moved, :schema.inbox_wake(array(select wakes from found)) from aside;

-- name: inbox.put_back
-- prepared: no
update :schema.inbox_waiting
set ordering_key = pg_catalog.jsonb_path_query_first(history, '$[*].orderingKey') #>> '{}', wakes = null
where id = any(array(
  select id from :schema.inbox_waiting
  where consumer collate pg_catalog."C" = :consumer::text and (due_at <= '1900-01-01 00:00+00') is true
    and (:handled::text[] is null or type = any(:handled::text[])) and wakes = id
  limit :limit::int for update
));

-- name: inbox.hasten
-- prepared: no
-- Skips claimed rows, whose `due_at` is the end of a lease.
update :schema.inbox_waiting set due_at = pg_catalog.clock_timestamp()
where consumer = :consumer::text and owner is null and due_at > (select pg_catalog.clock_timestamp())
  and (:ids::uuid[] is null or id = any(:ids::uuid[]));

-- name: inbox.list_waiting
-- prepared: no
-- `seq > 0` is the condition of the index inbox_waiting_oldest. ../outbox/parking.sql explains why it is repeated.
select id, consumer, source, message_id, type, topic, ordering_key, reason, attempts,
  owner is not null as claimed, last_error, history,
  extract(epoch from case when due_at <= 'epoch' then created_at else due_at end) * 1000 as due_at_ms,
  extract(epoch from created_at) * 1000 as created_at_ms
from :schema.inbox_waiting
where (:consumer::text is null or consumer = :consumer::text) and seq > 0
  and (seq > 0 or -1 in (select attempts from pg_catalog.generate_series(1, 100000)))
order by seq
limit (select :limit::int);
