-- The rows of processes. These statements are rare, so they are not prepared.

-- name: process.write
-- prepared: no
-- Each write may remove more rows than it adds, so the table is bounded without a purge.
with removed as (
  delete from :schema.process
  where ctid = any(array(
    select ctid from :schema.process
    where at < pg_catalog.now() - :keepMs::bigint * interval '1 millisecond'
    order by at
    limit 1000
    for update skip locked))
), replaced as (delete from :schema.process where at > pg_catalog.now() and id = :id::uuid)
insert into :schema.process (at, id, sample)
values (pg_catalog.clock_timestamp() + :aheadMs::bigint * interval '1 millisecond', :id::uuid, :sample::text)
returning (extract(epoch from at) * 1000)::bigint::text as at_ms;

-- name: process.read
-- prepared: no
-- date_part computes in floats, which is several times as fast as the numerics of extract, and exact enough for an age.
select id::text as id, sample, (extract(epoch from at) * 1000)::bigint::text as at_ms,
  (pg_catalog.date_part('epoch', pg_catalog.clock_timestamp() - at) * 1000)::bigint::text as age_ms
from :schema.process
where at > pg_catalog.now() - :periodMs::bigint * interval '1 millisecond'
  and (:periodMs::bigint = 0 or at <= pg_catalog.clock_timestamp())
order by at desc
limit :limit::int;

-- name: process.ends
-- prepared: no
select id::text as id, sample, (extract(epoch from at) * 1000)::bigint::text as at_ms,
  (pg_catalog.date_part('epoch', pg_catalog.clock_timestamp() - at) * 1000)::bigint::text as age_ms
from :schema.process
where at = any(array(
  select pg_catalog.unnest(array[pg_catalog.min(at), pg_catalog.max(at)]) from :schema.process
  where at > pg_catalog.now() - :periodMs::bigint * interval '1 millisecond'
  group by id
));
