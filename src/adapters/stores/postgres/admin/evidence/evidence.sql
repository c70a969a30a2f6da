-- Questions before a repair.

-- name: evidence.version
-- prepared: no
select :schema.operation_version(:id::uuid) as version;

-- name: evidence.results
-- prepared: no
-- Returns one row without an id if nothing matches, so that `searched` is always there. Versions from 1000 on are encrypted.
with newest as materialized (
  select operation_id, last_attempt_at, result, result_version
  from :schema.step
  where name = :name::text and key_generation is not null
  order by last_attempt_at desc
  limit :effectsMax::integer
)
select (select pg_catalog.count(*) from newest) as searched, found.*
from (select) one
left join (
  select operation_id as id, result_version, case when pg_catalog.octet_length(result) <= :charsMax::integer then result end as result
  from newest
  where result is not null
    and (result_version >= 1000 or pg_catalog.strpos(result, :text::text) > 0 or pg_catalog.strpos(result, :otherText::text) > 0)
  order by last_attempt_at desc
  limit :limit::integer
) found on true;

-- name: evidence.answers
-- prepared: no
select operation_id as id, result_version, result
from (
  select operation_id, last_attempt_at, state, answered_attempt, result, result_version
  from :schema.step
  where name = :name::text and key_generation is not null
  order by last_attempt_at desc
  limit :effectsMax::integer
) newest
where state = 'done' and answered_attempt is not null and pg_catalog.octet_length(result) <= :charsMax::integer
  and (select kind from :schema.operation where id = operation_id) is not distinct from :kind::text
order by last_attempt_at desc
limit :limit::integer;

-- name: evidence.runs
-- prepared: no
select distinct kind, retention_ms
from :schema.operation
where id between :firstRun::uuid and :lastRun::uuid;

-- name: evidence.extras
-- prepared: no
select pg_catalog.cardinality(extra_hashes) as results
from :schema.step
where operation_id = :id::uuid and name = :name::text;
