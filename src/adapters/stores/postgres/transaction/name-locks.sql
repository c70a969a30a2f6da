-- The locks of serializeBy.

-- name: names.try
-- prepared: no
-- columns: time_limit, answer
-- Follows BEGIN. It stops at the first lock that is taken. The answer is `taken`, or the isolation level.
select :schema.open(:limitMs::text) as time_limit,
  case
    when exists (
      select from pg_catalog.unnest(:locks::text::bigint[]) as wanted (id) where not pg_catalog.pg_try_advisory_xact_lock(id))
    then 'taken'
    else pg_catalog.current_setting('transaction_isolation')
  end as answer;

-- name: names.to_session
-- prepared: no
-- Never waits, because this session has the locks.
select pg_catalog.pg_advisory_lock(id) from pg_catalog.unnest(:locks::text::bigint[]) as held (id);

-- name: names.to_transaction
-- prepared: no
-- The case orders the two calls, so that no lock is free in between.
select :schema.open(:limitMs::text), pg_catalog.count(
  case when pg_catalog.pg_advisory_xact_lock(id) is not null then pg_catalog.pg_advisory_unlock(id) end)
from pg_catalog.unnest(:locks::text::bigint[]) as held (id);
