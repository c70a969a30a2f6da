-- The counts of repeats. These statements are rare, so they are not prepared.

-- name: repeat.add
-- prepared: no
-- In the order of the key, so that two processes cannot deadlock.
insert into :schema.repeat as known (id, part, event, name, count, first_at, last_at)
select id, part, event, name, count,
  pg_catalog.now() - first_age_ms * interval '1 millisecond', pg_catalog.now() - last_age_ms * interval '1 millisecond'
from unnest(
  :ids::uuid[], :parts::text[], :events::text[], :names::text[], :counts::bigint[], :firstAgeMs::bigint[], :lastAgeMs::bigint[]
) as added (id, part, event, name, count, first_age_ms, last_age_ms)
order by id, part, event, name
on conflict (id, part, event, name) do update
set count = known.count + excluded.count,
  first_at = least(known.first_at, excluded.first_at),
  last_at = greatest(known.last_at, excluded.last_at);

-- name: repeat.read
-- prepared: no
select id::text as id, part, event, name, count::text as count,
  (extract(epoch from first_at) * 1000)::bigint::text as first_ms, (extract(epoch from last_at) * 1000)::bigint::text as last_ms
from :schema.repeat
where repeat.id = any(:ids::uuid[])
limit :limit::int;
