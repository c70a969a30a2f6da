-- The limits of tenants. Their rows are in the table control, and ./turns.functions.sql reads them.

-- name: job.set_tenant_limit
-- columns: answer
-- prepared: no
-- ./queue.sql explains transactionId.
with allowed as (
  select :kind::text || ' ' || :schema.job_line(:scope::text, true) as name, (:concurrency::integer, :everyMs::float8) is null as is_empty
  where :transactionId::xid8 is null or pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8
), stored as (
  insert into :schema.control (part, name, scope, per_scope, turn_ms)
  select 'tenant', name, :scope::text, :concurrency::integer, :everyMs::float8 from allowed where not is_empty
  on conflict (part, name) do update set per_scope = excluded.per_scope, turn_ms = excluded.turn_ms
), removed as (
  delete from :schema.control where part = 'tenant' and name = (select name from allowed where is_empty)
)
select 'stored' as answer from allowed;

-- name: job.erase_tenants
-- prepared: no
with found as (
  select part, name from :schema.control where part in ('tenant', 'turn') and pg_catalog.starts_with(scope, :scopeStart::text)
), removed as (
  delete from :schema.control where not :dryRun::boolean and (part, name) in (select part, name from found)
)
select exists (select from found) as is_found;

-- name: job.purge_turns
-- prepared: no
delete from :schema.control
where part = 'turn' and name = any(array(
  select name from :schema.control
  where part = 'turn' and turn_at < pg_catalog.now() - :graceMs::bigint * interval '1 millisecond'
  limit :limit::integer for update skip locked))
returning true as is_removed;
