-- Rows that cannot be sent now: parked until their next attempt, or quarantined. A row keeps its seq in every table.
-- ./rows.sql explains `held`, `synchronous_commit`, `inFlight` and the conditions. `offset 0` keeps a subquery from
-- becoming a join, for the same reason.
--
-- `(CONDITION or -1 in (...))` is never evaluated to its end: it makes the planner choose the partial index with that
-- condition, the only path that need not pay for the subquery. After an ANALYZE that saw one row, `lane` looks unique,
-- and the planner would otherwise walk the lane by the primary key for each row.

-- name: outbox.stopped_keys
-- prepared: no
-- The lowest row that holds up each key. If an operator has removed the row for which a parked row was waiting, the
-- parked row becomes due. Returns no row if the lane is lost. `head` jumps from key to key, over the rows behind the first.
with recursive held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond'
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
), head as (
  (
    select ordering_key, seq, next_at from :schema.outbox_parked
    where lane = :lane::smallint and ordering_key is not null and exists (select from held)
      and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
    order by ordering_key, seq
    limit 1
  )
  union all
  select next_key.* from head cross join lateral (
    select ordering_key, seq, next_at from :schema.outbox_parked
    where lane = :lane::smallint and ordering_key > head.ordering_key
      and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
    order by ordering_key, seq
    limit 1
  ) next_key
), blocker as materialized (
  select quarantine.ordering_key, pg_catalog.min(quarantine.seq) as seq
  from :schema.outbox_quarantine quarantine
  join held on held.lane = quarantine.lane
  where quarantine.stops_key and quarantine.ordering_key is not null
  group by quarantine.ordering_key
), stopped as (
  select either.ordering_key, pg_catalog.min(either.seq) as seq,
    pg_catalog.min(either.seq) filter (where either.waits) as waiting_seq
  from (
    select ordering_key, seq, next_at is null as waits from head union all select ordering_key, seq, false from blocker
  ) either
  group by either.ordering_key
), made_due as (
  update :schema.outbox_parked parked set next_at = pg_catalog.clock_timestamp()
  where parked.lane = :lane::smallint and parked.seq = any(array(select seq from stopped where seq = waiting_seq))
    -- PostgreSQL 14 may read the whole lane even for an empty array.
    and exists (select from stopped where seq = waiting_seq)
)
select
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end,
  stopped.ordering_key, stopped.seq::text as seq
from held
left join stopped on true;

-- name: outbox.park
-- A failed row is still in the outbox after its first attempt, and already parked after a later one.
-- Its failure is found by position: a join with the arrays may run as a nested loop, 0.3 s for 1,000 rows.
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond'
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
  returning outbox.*, pg_catalog.array_position(:seqs::bigint[], outbox.seq) as place
), inserted as (
  insert into :schema.outbox_parked
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    attempts, next_at, reason, last_error)
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    (:counts::int[])[place], pg_catalog.clock_timestamp() + (:delaysMs::bigint[])[place] * interval '1 millisecond',
    (:reasons::text[])[place], (:errors::text[])[place]
  from deleted
), updated as (
  update :schema.outbox_parked parked
  set (attempts, next_at, reason, last_error) = (
    select parked.attempts + (:counts::int[])[place],
      pg_catalog.clock_timestamp() + (:delaysMs::bigint[])[place] * interval '1 millisecond',
      (:reasons::text[])[place], (:errors::text[])[place]
    from pg_catalog.array_position(:seqs::bigint[], parked.seq) place
  )
  from held
  where parked.lane = :lane::smallint and parked.seq = any(:seqs::bigint[])
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end;

-- name: outbox.park_behind
-- These rows get no `next_at`: they wait for an earlier row of their key.
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond'
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
  returning outbox.*
), inserted as (
  insert into :schema.outbox_parked
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at, reason)
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at, 'behind'
  from deleted
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end;

-- name: outbox.due
-- prepared: no
-- Only the lowest row of a key can be due (SC28). The outer join returns `next_in_ms` even if no row is.
-- An index can use the clock only through a subquery.
with front as materialized (select * from :schema.outbox_parked_front(:lane::smallint, :lowWaterMarkMs::float8))
select page.*, r_entries::float8 as entries, extract(epoch from r_oldest_at) * 1000 as oldest_at_ms, (
  select pg_catalog.ceil(pg_catalog.date_part('epoch', next_at - pg_catalog.clock_timestamp()) * 1000)::bigint
  from :schema.outbox_parked
  where lane = :lane::smallint and next_at > (select pg_catalog.clock_timestamp())
    and (next_at is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
  order by next_at
  limit 1
)::text as next_in_ms, extract(epoch from pg_catalog.pg_postmaster_start_time())::text as server
from front
left join (
  select seq::text as seq, id::text as id, topic, ordering_key, nullif(encoding, 'text') as encoding,
    nullif(content_type, 'application/json') as content_type, nullif(headers, '{}') as headers,
    pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
    payload, attempts,
    pg_catalog.sum(pg_catalog.octet_length(payload)) over (order by due, seq) as running,
    pg_catalog.octet_length(payload) as own
  from (
    select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
      attempts, next_at as due
    from :schema.outbox_parked parked
    where lane = :lane::smallint and next_at between (select r_oldest_at from front) and (select pg_catalog.clock_timestamp())
      and (next_at is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
      and not seq <@ :inFlight::pg_catalog.int8multirange
      and not exists (
        select 1 from :schema.outbox_parked earlier
        where earlier.lane = parked.lane and earlier.ordering_key = parked.ordering_key and earlier.seq < parked.seq
          and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
        offset 0
      )
      and not exists (
        select 1 from :schema.outbox_quarantine quarantine
        where quarantine.lane = parked.lane and quarantine.ordering_key = parked.ordering_key
          and quarantine.stops_key and quarantine.seq < parked.seq
          and (stops_key or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
        offset 0
      )
    order by next_at, seq
    limit :limit::int
  ) ready
) page on running <= :bytesMax::bigint or running = own
order by page.seq::bigint;

-- name: outbox.settle_parked
-- Deletes confirmed parked rows, and moves up to `limit` later rows of their keys back to the outbox. If a key has
-- more, the lowest of them becomes due, and its confirm moves the next ones.
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when :progress::boolean then 0 else deaths end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
), deleted as (
  delete from :schema.outbox_parked parked using held
  where parked.lane = :lane::smallint and parked.seq = any(:seqs::bigint[])
  returning parked.*
), archived as (
  insert into :schema.outbox_history
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from deleted
  where :history::boolean
), freed as (
  select distinct deleted.ordering_key from deleted where deleted.ordering_key is not null
), of_key as materialized (
  select freed.ordering_key, parked.seq
  from freed, lateral (
    select seq from :schema.outbox_parked
    where lane = :lane::smallint and ordering_key = freed.ordering_key
      and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
    offset 0
  ) parked
  where parked.seq not in (select deleted.seq from deleted)
), follower as materialized (
  select parked.seq
  from of_key parked
  order by parked.seq
  limit :limit::int
), unparked as (
  delete from :schema.outbox_parked parked
  where parked.lane = :lane::smallint and parked.seq = any(array(select seq from follower))
  returning parked.*
), inserted as (
  insert into :schema.outbox (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
  overriding system value
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from unparked
), lowest as (
  select pg_catalog.min(seq) as seq from of_key where seq not in (select follower.seq from follower) group by ordering_key
), made_due as (
  update :schema.outbox_parked parked set next_at = pg_catalog.clock_timestamp()
  where parked.lane = :lane::smallint and parked.seq = any(array(select seq from lowest))
  returning parked.ordering_key, parked.seq
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end,
  (select pg_catalog.count(*) from unparked)::int as moved,
  (select pg_catalog.json_agg(pg_catalog.json_build_array(made_due.ordering_key, made_due.seq))
    from made_due)::text as next;

-- name: outbox.quarantine
-- A `poison` row explains the lane's deaths, so they are reset. Its last claim was never sent and is not an attempt.
-- Unless a row stops its key, the next parked row of that key becomes due.
with failure as (
  select * from rows from (
    pg_catalog.unnest(:seqs::bigint[]), pg_catalog.unnest(:reasons::text[]), pg_catalog.unnest(:errors::text[]),
    pg_catalog.unnest(:stopsKeys::boolean[])
  ) as failure(seq, reason, error, stops_key)
), held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when 'poison' = any(:reasons::text[]) then 0 else deaths end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane, alone_claims
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
  returning outbox.*
), unparked as (
  delete from :schema.outbox_parked parked using held
  where parked.lane = :lane::smallint and parked.seq = any(:seqs::bigint[])
  returning parked.*
), message as (
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    0 as attempts, null as history
  from deleted
  union all
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    attempts, pg_catalog.json_build_object('parkedAt', parked_at, 'attempts', attempts, 'lastError', last_error)
  from unparked
), inserted as (
  insert into :schema.outbox_quarantine
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    attempts, reason, last_error, stops_key, history)
  select message.lane, message.seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at,
    case when failure.reason = 'poison' then pg_catalog.cardinality(held.alone_claims) - 1 else message.attempts end,
    failure.reason,
    failure.error,
    failure.stops_key and message.ordering_key is not null,
    case when failure.reason = 'poison'
      then pg_catalog.json_build_object('claimedAt', held.alone_claims, 'parked', message.history)
      else pg_catalog.json_build_object('parked', message.history) end::text
  from message join failure on failure.seq = message.seq, held
), freed as (
  select distinct unparked.ordering_key
  from unparked
  join failure on failure.seq = unparked.seq
  where unparked.ordering_key is not null and not failure.stops_key
), lowest as (
  select pg_catalog.min(parked.seq) as seq
  from freed, lateral (
    select seq from :schema.outbox_parked
    where lane = :lane::smallint and ordering_key = freed.ordering_key
      and (ordering_key is not null or -1 in (select lane from pg_catalog.generate_series(1, 100000)))
    offset 0
  ) parked
  where parked.seq <> all(:seqs::bigint[])
  group by freed.ordering_key
), made_due as (
  update :schema.outbox_parked parked set next_at = pg_catalog.clock_timestamp()
  where parked.lane = :lane::smallint and parked.seq = any(array(select seq from lowest))
  returning parked.ordering_key, parked.seq
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end,
  (select pg_catalog.json_agg(pg_catalog.json_build_array(made_due.ordering_key, made_due.seq))
    from made_due)::text as next;
