-- Calls by their hashes. Each statement repeats the condition of its partial index, step_reference or step_result_id.

-- name: find.facts_hashed
-- prepared: no
select operation_id, name, state, provider_key, pg_catalog.date_part('epoch', last_attempt_at) * 1000 as at_ms, facts as text
from :schema.step
where facts is not null and reference_hash is distinct from 0 and reference_hash = any(:hashes::bigint[])
order by reference_hash desc, created_at desc limit :limit::int;

-- name: find.facts_next_hash
-- prepared: no
select reference_hash::text as value from :schema.step
where facts is not null and reference_hash is distinct from 0 and reference_hash >= :first::bigint
order by reference_hash limit 1;

-- name: find.facts_unhashed
-- prepared: no
select pg_catalog.date_part('epoch', created_at) * 1000 as value from :schema.step
where facts is not null and reference_hash is distinct from 0 and reference_hash is null
order by reference_hash desc, created_at desc limit 1;

-- name: find.result_hashed
-- prepared: no
select operation_id, name, state, provider_key, pg_catalog.date_part('epoch', last_attempt_at) * 1000 as at_ms, result as text
from :schema.step
where delivery is not null and result is not null and id_hash is distinct from 0 and id_hash = any(:hashes::bigint[])
order by id_hash desc, created_at desc limit :limit::int;

-- name: find.result_next_hash
-- prepared: no
select id_hash::text as value from :schema.step
where delivery is not null and result is not null and id_hash is distinct from 0 and id_hash >= :first::bigint
order by id_hash limit 1;

-- name: find.result_unhashed
-- prepared: no
select pg_catalog.date_part('epoch', created_at) * 1000 as value from :schema.step
where delivery is not null and result is not null and id_hash is distinct from 0 and id_hash is null
order by id_hash desc, created_at desc limit 1;

-- name: find.with_facts
-- prepared: no
select operation_id, name, state, provider_key, pg_catalog.date_part('epoch', last_attempt_at) * 1000 as at_ms, facts as text
from :schema.step
where operation_id = any(:ids::uuid[]) and facts is not null
limit :limit::int;

-- name: find.recent_callers
-- prepared: no
-- With `exists`, the planner may read all steps for a hash join.
select id
from (
  (select id, scope from :schema.operation where expires_at = 'infinity' order by state desc, created_at desc limit :rows::int)
  union all
  (select id, scope from :schema.operation where expires_at < 'infinity'
    order by least(expires_at, response_expires_at) desc limit :rows::int)
) recent
where pg_catalog.starts_with(scope, :scopeStart::text)
  and (select true from :schema.step where operation_id = recent.id and type = 'effect' limit 1);
