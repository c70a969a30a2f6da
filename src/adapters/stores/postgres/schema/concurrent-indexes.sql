-- Indexes that `migrate` builds after the migrations. `schemaName` is the schema's name without quotes.

-- name: indexes.look
-- prepared: no
-- An index that is being built is invalid too. Of another role's build, the view of progress shows only the process id, so
-- its table is taken from its lock.
select wanted.name, state.indisvalid as is_valid, pg_catalog.pg_relation_size(relation.oid)::float8 as bytes,
  pg_catalog.pg_has_role(relation.relowner, 'usage') as is_owner,
  exists (
    select from pg_catalog.pg_stat_progress_create_index build
    join pg_catalog.pg_locks held on held.pid = build.pid
    where held.relation = relation.oid and build.datname = pg_catalog.current_database()
  ) as is_building,
  pg_catalog.pg_backend_pid()::text as pid
from rows from (pg_catalog.unnest(:names::text[]), pg_catalog.unnest(:tables::text[])) as wanted (name, table_name)
join pg_catalog.pg_namespace namespace on namespace.nspname = :schemaName::text
join pg_catalog.pg_class relation on relation.relnamespace = namespace.oid and relation.relname = wanted.table_name
left join pg_catalog.pg_class built on built.relnamespace = namespace.oid and built.relname = wanted.name
left join pg_catalog.pg_index state on state.indexrelid = built.oid;

-- name: indexes.limits
-- prepared: no
-- For the session, because a concurrent build cannot run inside a transaction.
select pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false),
  pg_catalog.set_config('lock_timeout', :lockMs::text, false),
  pg_catalog.set_config('statement_timeout', '0', false),
  case when pg_catalog.current_setting('transaction_timeout', true) is not null
    then pg_catalog.set_config('transaction_timeout', '0', false) end;
