-- The version table, and the lock under which a migration runs. `schemaName` is the schema's name without quotes.

-- name: migrate.look
-- prepared: no
-- The server's role is checked each time, because a fail-over can happen between two files. The catalog is read as
-- tables: `to_regclass` uses a cache that may not have another node's latest commit yet (SC58).
select pg_catalog.pg_is_in_recovery() as standby,
  pg_catalog.current_setting('transaction_read_only') = 'on' as read_only,
  pg_catalog.current_setting('server_version_num')::int as server_version,
  exists (select from pg_catalog.pg_namespace where nspname = :schemaName::text) as schema_exists,
  exists (
    select from pg_catalog.pg_class relation
    join pg_catalog.pg_namespace namespace on namespace.oid = relation.relnamespace
    where namespace.nspname = :schemaName::text and relation.relname = 'migration'
  ) as table_exists;

-- name: migrate.applied
-- prepared: no
select version, name, checksum, breaking
from :schema.migration
order by version;

-- name: migrate.lock
-- prepared: no
-- The lock and the settings end with the transaction, so this works through a pooler in transaction mode.
select set_config('search_path', 'pg_catalog, pg_temp', true),
  set_config('lock_timeout', :lockMs::text, true),
  set_config('statement_timeout', :statementMs::text, true),
  set_config('idle_in_transaction_session_timeout', :idleMs::text, true),
  pg_try_advisory_xact_lock(hashtextextended('effectively-once migrate ' || :schemaName::text, 0)) as locked;

-- name: migrate.record
-- prepared: no
insert into :schema.migration (version, name, checksum, breaking)
values (:version::int, :name::text, :checksum::text, :breaking::boolean);
