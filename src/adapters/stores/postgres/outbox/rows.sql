-- Pending rows: read, and deleted after the broker's confirm.
--
-- `held` is the fence. It renews the lease, and is empty if owner or fence differ or the lease has ended. Every change
-- joins it, so a late owner changes nothing (I5, SC30).
--
-- It is also empty on another server than the one that gave the lease. A standby that lagged has the lease but draws numbers again, so a
-- `seq` that the owner remembers may name a row that was never published. Reads have no fence, and return their server instead.
--
-- A statement with `held` also makes the rows durable that were read before it. Its commit must therefore flush, even
-- if the session has `synchronous_commit` off.
--
-- Conditions name the whole key of an index, even if a join implies it. These tables are often empty when they are
-- analysed. The planner then expects one row, and would walk the whole index to join it.
--
-- `inFlight` is a multirange, because thousands of consecutive numbers are a few ranges. `<> all(array)` is a linear
-- search in a generic plan (130 ms at 2,000 numbers), and `not in (select unnest(array))` hashes every number.
--
-- The low-water mark is a subquery, so that its value does not change the plan: it is usually above all that the statistics know.
-- So is `limit`: a planner that expects fewer rows than the limit fetches and sorts the whole backlog for each read.
--
-- Values that nearly every row has are returned as null, which saves a string in the server and in the driver.
-- Instants go through double precision, which is exact for milliseconds and cheaper than numeric.

-- name: outbox.read
-- columns: seq, id, topic, ordering_key, encoding, content_type, headers, created_at_ms, payload, durable, server
-- A payload above `rowBytesMax` is returned as null, which bounds the answer without a running sum.
-- `durable`: the log is flushed up to its end, so every visible row is on disk. False under load, after
-- asynchronous commits, and on servers that do not reveal it.
select seq::text as seq, id::text as id, topic, ordering_key, nullif(encoding, 'text') as encoding,
  nullif(content_type, 'application/json') as content_type, nullif(headers, '{}') as headers,
  pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
  case when pg_catalog.octet_length(payload) <= :rowBytesMax::int then payload end as payload,
  (select :schema.log_is_flushed()) as durable, (select extract(epoch from pg_catalog.pg_postmaster_start_time())::text) as server
from (
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from :schema.outbox
  where lane = :lane::smallint and seq >= (select :lowWaterMark::bigint) and not seq <@ :inFlight::pg_catalog.int8multirange
  order by lane, seq
  limit (select :limit::int)
) pending
order by pending.seq;

-- name: outbox.read_large
-- columns: seq, id, topic, ordering_key, encoding, content_type, headers, created_at_ms, payload, durable, server
-- For large payloads: returns rows up to `bytesMax` in total, and always the first.
select seq::text as seq, id::text as id, topic, ordering_key, nullif(encoding, 'text') as encoding,
  nullif(content_type, 'application/json') as content_type, nullif(headers, '{}') as headers,
  pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
  payload,
  (select :schema.log_is_flushed()) as durable, (select extract(epoch from pg_catalog.pg_postmaster_start_time())::text) as server
from (
  select pending.*, pg_catalog.sum(pg_catalog.octet_length(payload)) over (order by seq) as running
  from (
    select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
    from :schema.outbox
    where lane = :lane::smallint and seq >= (select :lowWaterMark::bigint) and not seq <@ :inFlight::pg_catalog.int8multirange
    order by lane, seq
    limit (select :limit::int)
  ) pending
) summed
where running <= :bytesMax::bigint or running = pg_catalog.octet_length(payload)
order by summed.seq;

-- name: outbox.read_past
-- columns: seq, id, topic, ordering_key, encoding, content_type, headers, created_at_ms, payload, more, durable, server
-- Leaves out `topics` and the later rows of their keys; it looks past 10,000 of the latter. Keys are looked up in objects:
-- no index has them, and the planner may run a join or `not in` as a scan for each row.
with other as materialized (
  select seq, ordering_key from :schema.outbox
  where lane = :lane::smallint and seq >= (select :lowWaterMark::bigint) and not seq <@ :inFlight::pg_catalog.int8multirange
    and topic <> all(:topics::text[])
  order by lane, seq
  limit (select :limit::int + 10000)
), keyed as (
  select pg_catalog.max(seq) as last, pg_catalog.jsonb_object_agg(ordering_key, true) as keys
  from other where ordering_key is not null
), blocker as (
  select ordering_key, pg_catalog.min(seq) as seq from :schema.outbox
  where lane = :lane::smallint and seq >= (select :lowWaterMark::bigint) and seq < (select last from keyed)
    and topic = any(:topics::text[]) and (select keys from keyed) ? ordering_key
  group by ordering_key
), free as (
  select seq from other
  where (seq > ((select pg_catalog.jsonb_object_agg(ordering_key, seq) from blocker) -> ordering_key)::bigint) is not true
  order by seq
  limit :limit::int
)
select seq::text as seq, id::text as id, topic, ordering_key, nullif(encoding, 'text') as encoding,
  nullif(content_type, 'application/json') as content_type, nullif(headers, '{}') as headers,
  pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
  payload, total > :bytesMax::bigint as more,
  (select :schema.log_is_flushed()) as durable, (select extract(epoch from pg_catalog.pg_postmaster_start_time())::text) as server
from (
  select pending.*, pg_catalog.sum(pg_catalog.octet_length(payload)) over (order by seq) as running,
    pg_catalog.sum(pg_catalog.octet_length(payload)) over () as total
  from (
    select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
    from :schema.outbox
    where lane = :lane::smallint and seq = any(array(select seq from free))
  ) pending
) summed
where running <= :bytesMax::bigint or running = pg_catalog.octet_length(payload)
order by summed.seq;

-- name: outbox.settle
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when :progress::boolean then 0 else deaths end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end;

-- name: outbox.settle_and_read
-- columns: seq, id, topic, ordering_key, encoding, content_type, headers, created_at_ms, payload
-- The read still sees the deleted rows, so `inFlight` must include `seqs`. Returns no row if the lane is lost, and
-- one row of nulls if nothing is pending.
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when :progress::boolean then 0 else deaths end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane,
    case when pg_catalog.current_setting('synchronous_commit') = 'off'
      then pg_catalog.set_config('synchronous_commit', 'local', true) end
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
)
select page.*
from held
left join (
  select seq::text as seq, id::text as id, topic, ordering_key, nullif(encoding, 'text') as encoding,
    nullif(content_type, 'application/json') as content_type, nullif(headers, '{}') as headers,
    pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
    case when pg_catalog.octet_length(payload) <= :rowBytesMax::int then payload end as payload
  from (
    select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
    from :schema.outbox
    where lane = :lane::smallint and seq >= (select :lowWaterMark::bigint) and not seq <@ :inFlight::pg_catalog.int8multirange
    order by lane, seq
    limit (select :limit::int)
  ) pending
) page on true;

-- name: outbox.settle_to_history
-- Separate from `settle`, so that a relay without history never locks that table.
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when :progress::boolean then 0 else deaths end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
  returning outbox.*
), archived as (
  insert into :schema.outbox_history
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from deleted
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end;

-- name: outbox.settle_to_history_and_read
-- columns: seq, id, topic, ordering_key, encoding, content_type, headers, created_at_ms, payload
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when :progress::boolean then 0 else deaths end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane,
    case when pg_catalog.current_setting('synchronous_commit') = 'off'
      then pg_catalog.set_config('synchronous_commit', 'local', true) end
), deleted as (
  delete from :schema.outbox using held
  where outbox.lane = :lane::smallint and outbox.seq = any(:seqs::bigint[])
  returning outbox.*
), archived as (
  insert into :schema.outbox_history
    (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
  select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
  from deleted
)
select page.*
from held
left join (
  select seq::text as seq, id::text as id, topic, ordering_key, nullif(encoding, 'text') as encoding,
    nullif(content_type, 'application/json') as content_type, nullif(headers, '{}') as headers,
    pg_catalog.floor(pg_catalog.date_part('epoch', created_at) * 1000)::bigint::text as created_at_ms,
    case when pg_catalog.octet_length(payload) <= :rowBytesMax::int then payload end as payload
  from (
    select lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at
    from :schema.outbox
    where lane = :lane::smallint and seq >= (select :lowWaterMark::bigint) and not seq <@ :inFlight::pg_catalog.int8multirange
    order by lane, seq
    limit (select :limit::int)
  ) pending
) page on true;
