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
  ) as table_exists,
  exists (
    select from pg_catalog.pg_class relation
    join pg_catalog.pg_namespace namespace on namespace.oid = relation.relnamespace
    where namespace.nspname = :schemaName::text and relation.relname = 'migration' and relation.relrowsecurity
  ) as row_security,
  (
    select prosrc from pg_catalog.pg_proc routine
    join pg_catalog.pg_namespace namespace on namespace.oid = routine.pronamespace
    where namespace.nspname = :schemaName::text and routine.proname = 'functions_revision'
  ) as functions_revision;

-- name: migrate.product
-- prepared: no
-- A statement of its own, because a database that is not PostgreSQL may fail at any of the others.
select pg_catalog.version() as version;

-- name: migrate.session
-- prepared: no
-- The settings under which our statements would mean something else. If `search_path` names a schema before pg_catalog, an
-- operator or a type of that schema can replace the built-in one, so this statement qualifies both. Other statements qualify
-- only functions.
with path as (
  select namespace.oid, namespace.nspname
  from pg_catalog.pg_namespace namespace, pg_catalog.current_schemas(true) as names
  where pg_catalog.array_position(names, namespace.nspname)
    operator(pg_catalog.<) pg_catalog.array_position(names, 'pg_catalog')
)
select pg_catalog.current_setting('client_encoding') as client_encoding,
  pg_catalog.current_setting('array_nulls') as array_nulls,
  pg_catalog.current_setting('default_transaction_isolation') as isolation,
  (
    select pg_catalog.concat(kind, ' ', nspname, '.', name)
    from path, lateral (
      select 'operator' as kind, own.oprname as name from pg_catalog.pg_operator own, pg_catalog.pg_operator built_in
      where own.oprnamespace operator(pg_catalog.=) path.oid and built_in.oprname operator(pg_catalog.=) own.oprname
        and built_in.oprleft operator(pg_catalog.=) own.oprleft and built_in.oprright operator(pg_catalog.=) own.oprright
        and built_in.oprnamespace operator(pg_catalog.=) 'pg_catalog'::pg_catalog.regnamespace
      union all
      select 'type or table', typname from pg_catalog.pg_type
      where typnamespace operator(pg_catalog.=) path.oid and typname operator(pg_catalog.=)
        any('{bytea,float8,int8,json,jsonb,oid,text,timestamptz,uuid,xid,xid8}'::pg_catalog.name[])
    ) found
    limit 1
  ) as look_alike;

-- name: migrate.applied
-- Without the name of the database (./database-name.ts).
-- prepared: no
select version, name, checksum, breaking
from :schema.migration
where version < 10000
order by version;

-- name: migrate.lock
-- prepared: no
-- The lock and the settings end with the transaction, so this works through a pooler in transaction mode.
select pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true),
  pg_catalog.set_config('lock_timeout', :lockMs::text, true),
  pg_catalog.set_config('statement_timeout', :statementMs::text, true),
  pg_catalog.set_config('idle_in_transaction_session_timeout', :idleMs::text, true),
  case when pg_catalog.current_setting('transaction_timeout', true) is not null
    then pg_catalog.set_config('transaction_timeout', '0', true) end,
  pg_catalog.pg_try_advisory_xact_lock(pg_catalog.hashtextextended('effectively-once migrate ' || :schemaName::text, 0)) as locked;

-- name: migrate.open_transactions
-- prepared: no
-- The oldest transactions with a lock on our tables. Every role may read pg_locks, but the times of another role's session are
-- null without pg_read_all_stats; a dump then comes first by the number of its locks. A query may contain data, so it is not read.
with held as (
  select pid, pg_catalog.count(*) as locks
  from pg_catalog.pg_locks
  join pg_catalog.pg_class class on class.oid = relation
  join pg_catalog.pg_namespace namespace on namespace.oid = class.relnamespace
  where granted and namespace.nspname = :schemaName::text
    and database = (select oid from pg_catalog.pg_database where datname = pg_catalog.current_database())
  group by pid
)
select pg_catalog.concat_ws(', ', coalesce('pid ' || pid, 'a prepared transaction'), 'role ' || usename,
  'application ' || nullif(application_name, ''), state,
  'open for ' || extract(epoch from pg_catalog.now() - xact_start)::int || ' s') as name
from held
full join pg_catalog.pg_stat_activity using (pid)
where pid is distinct from pg_catalog.pg_backend_pid()
  and (locks > 0 or :withSnapshots::boolean and backend_xmin is not null and datname = pg_catalog.current_database())
  and coalesce(xact_start < pg_catalog.now() - interval '100 milliseconds', true)
order by xact_start, locks desc nulls last
limit 3;
