-- The questions of `doctor`. They only read, and the first three need no right on our schema. `schemaName` has no quotes.

-- name: checks.server
-- prepared: no
-- The settings are those of this session, so they include those of its role, its database and its connection string.
-- The sender of a physical standby belongs to no database, unlike that of a logical subscriber.
select pg_catalog.pg_backend_pid()::text as pid,
  pg_catalog.current_setting('transaction_read_only') as read_only,
  pg_catalog.current_setting('fsync') as fsync,
  pg_catalog.current_setting('full_page_writes') as full_page_writes,
  pg_catalog.current_setting('synchronous_commit') as synchronous_commit,
  (select source from pg_catalog.pg_settings where name = 'synchronous_commit') as synchronous_commit_source,
  pg_catalog.current_setting('synchronous_standby_names') as standby_names,
  exists (select from pg_catalog.pg_stat_replication join pg_catalog.pg_stat_activity using (pid) where datid is null) as has_standby,
  pg_catalog.pg_has_role('pg_read_all_stats', 'usage') as sees_sessions,
  pg_catalog.quote_ident(current_user) as role,
  pg_catalog.quote_ident(session_user) as login,
  pg_catalog.quote_ident(pg_catalog.current_database()) as database;

-- name: checks.unlogged
-- prepared: no
select pg_catalog.format('%I.%I', nspname, relname) as name,
  nspname = :schemaName::text and relname = any(:tables::text[]) as is_ours
from pg_catalog.pg_class class
join pg_catalog.pg_namespace namespace on namespace.oid = relnamespace
where relkind = 'r' and relpersistence = 'u'
order by is_ours desc, name
limit 100;

-- name: checks.rights
-- prepared: no
-- A row for each right that the role lacks, `owner` for each table that it may alter, and `no tables` if there are none.
with ours as (
  select class.oid, relname, relnamespace, relowner
  from pg_catalog.pg_class class
  join pg_catalog.pg_namespace namespace on namespace.oid = relnamespace
  where nspname = :schemaName::text and relname = any(:tables::text[])
)
select relname::text as name, privilege
from ours, pg_catalog.unnest('{select,insert,update,delete}'::text[]) as privilege
where not pg_catalog.has_table_privilege(oid, privilege)
union all
select relname::text, 'owner' from ours where pg_catalog.pg_has_role(relowner, 'usage')
union all
select '', 'no tables' where not exists (select from ours)
union all
select distinct '', 'usage' from ours where not pg_catalog.has_schema_privilege(relnamespace, 'usage')
union all
select proname::text, 'execute'
from pg_catalog.pg_proc
where pronamespace in (select relnamespace from ours) and proname = any(:functions::text[])
  and prorettype <> 'pg_catalog.trigger'::pg_catalog.regtype and not pg_catalog.has_function_privilege(oid, 'execute');

-- name: checks.other_cluster
-- prepared: no
select :schema.copy_waits() as is_other;

-- name: checks.hidden_timeline
-- prepared: no
select 1 as one from :schema.server_now() where timeline is null;
