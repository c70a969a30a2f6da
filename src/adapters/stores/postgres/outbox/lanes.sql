-- Lanes and their owners. Every statement of the outbox is one round trip and a transaction of its own.
-- ./rows.sql explains `held`, the fence with which an owner's statements begin, and `synchronous_commit`.

-- name: outbox.lanes
-- prepared: no
-- Writers do not register lanes, so this adds the missing ones, up to the highest lane that has a row.
-- It looks only at lanes that are not registered, because the others may have any number of deleted rows.
with added as (
  insert into :schema.outbox_lane (lane)
  select number
  from pg_catalog.generate_series(0, (
    select greatest(known, (select pg_catalog.max(lane) from :schema.outbox where lane > coalesce(known, -1)))
    from (select pg_catalog.max(lane) as known from :schema.outbox_lane) registered
  )) number
  where number not in (select lane from :schema.outbox_lane)
  on conflict do nothing
  returning lane
)
select lane,
  -- In a copy, a lease is the original's, and would only delay the warning.
  case when lease_until > pg_catalog.clock_timestamp() and (select :schema.is_original()) then owner::text end as owner,
  pg_catalog.ceil(pg_catalog.date_part('epoch', lease_until - pg_catalog.clock_timestamp()) * 1000)::bigint::text as left_ms,
  not (select :schema.is_original()) as foreign
from :schema.outbox_lane
where :schema.sees_outbox()
union all
select lane, null, null, null from added
order by lane;

-- name: outbox.acquire
-- A previous owner that did not release the lane counts as a death. In a copy, the original may have published the rows.
update :schema.outbox_lane lane
set owner = :owner::uuid,
  fence = lane.fence + 1,
  lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
  deaths = lane.deaths + case when lane.owner <> :owner::uuid then 1 else 0 end,
  wanted_by = null,
  wanted_until = null
where lane.lane = :lane::smallint and :schema.server_is_checked()
  and (lane.lease_until is null or lane.lease_until < pg_catalog.clock_timestamp())
  and (lane.wanted_by is null or lane.wanted_by = :owner::uuid or lane.wanted_until < pg_catalog.clock_timestamp())
  and (select :schema.is_original())
returning lane.fence::text as fence, lane.deaths, extract(epoch from pg_catalog.pg_postmaster_start_time())::text as server,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end;

-- name: outbox.refused
-- Why `acquire` returned no row.
select :schema.is_copy() as foreign,
  pg_catalog.ceil(pg_catalog.date_part('epoch',
    greatest(lane.lease_until, lane.wanted_until) - pg_catalog.clock_timestamp()) * 1000)::bigint::text as left_ms
from :schema.outbox_lane lane
where lane.lane = :lane::smallint;

-- name: outbox.renew
-- With `settled`, no row is left that could have crashed an owner, so deaths and claims are reset.
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    deaths = case when :settled::boolean then 0 else deaths end,
    alone_seq = case when :settled::boolean then null else alone_seq end,
    alone_claims = case when :settled::boolean then '{}' else alone_claims end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane, wanted_by is not null and wanted_by <> owner and wanted_until > pg_catalog.clock_timestamp() as wanted
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end,
  coalesce((select wanted from held), false) as wanted;

-- name: outbox.release
-- The owner did not crash, so its claim of a row that it sent alone is taken back.
update :schema.outbox_lane
set owner = null,
  lease_until = null,
  alone_claims = case when alone_fence = fence
    then alone_claims[1 : pg_catalog.cardinality(alone_claims) - 1] else alone_claims end,
  alone_fence = case when alone_fence = fence then null else alone_fence end
where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint;

-- name: outbox.ask
-- Marks one lane of the relay that has the most. With a lead of only one lane, two relays would swap it for ever.
with owners as (
  select owner, pg_catalog.count(*) as lanes
  from :schema.outbox_lane
  where owner is not null and lease_until > pg_catalog.clock_timestamp()
  group by owner
)
update :schema.outbox_lane
set wanted_by = :owner::uuid, wanted_until = pg_catalog.clock_timestamp() + :waitMs::bigint * interval '1 millisecond'
where lane = (
  select other.lane
  from :schema.outbox_lane other
  join owners on owners.owner = other.owner
  where other.owner <> :owner::uuid
    and other.lease_until > pg_catalog.clock_timestamp()
    and (other.wanted_until is null or other.wanted_until < pg_catalog.clock_timestamp())
    and owners.lanes >= 2 + coalesce((select lanes from owners where owner = :owner::uuid), 0)
  order by owners.lanes desc, other.lane desc
  limit 1
);

-- name: outbox.claim_alone
-- Counts once for each fence, so it can be repeated after a lost answer (SC38).
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    alone_seq = :seq::bigint,
    alone_fence = fence,
    alone_claims = case
      when alone_seq is distinct from :seq::bigint then array[pg_catalog.clock_timestamp()]
      when alone_fence = fence then alone_claims
      else alone_claims || pg_catalog.clock_timestamp() end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane, pg_catalog.cardinality(alone_claims) as claims
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end,
  (select claims from held) as claims;

-- name: outbox.unclaim_alone
-- The broker connection failed, so the claim does not count against the row (B55).
with held as (
  update :schema.outbox_lane
  set lease_until = pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond',
    alone_claims = case when alone_fence = fence
      then alone_claims[1 : pg_catalog.cardinality(alone_claims) - 1] else alone_claims end,
    alone_fence = case when alone_fence = fence then null else alone_fence end
  where lane = :lane::smallint and owner = :owner::uuid and fence = :fence::bigint
    and lease_until > pg_catalog.clock_timestamp()
    and (:server::text <> extract(epoch from pg_catalog.pg_postmaster_start_time())::text) is not true
  returning lane
)
select (select pg_catalog.count(*) from held)::int as held,
  case when pg_catalog.current_setting('synchronous_commit') = 'off'
    then pg_catalog.set_config('synchronous_commit', 'local', true) end;
