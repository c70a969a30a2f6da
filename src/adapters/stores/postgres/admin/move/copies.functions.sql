-- Whether this database is the original or a copy.

-- The condition of every poll. In an original it reads one row.
create or replace function :schema.is_original()
  returns boolean
  language plpgsql
as $function$
begin
  if (select pg_catalog.bool_and(r_is_intact) from :schema.origin_rows()) then
    return true;
  end if;
  perform :schema.origin_renew();
  return not :schema.is_copy();
end
$function$;

-- Raises EO020 in a copy that is not adopted.
create or replace function :schema.refuse_copy()
  returns boolean
  language plpgsql
as $function$
begin
  if not :schema.is_original() then
    raise exception 'this database is a copy, so effectively-once waits for adopt or reset-copy' using errcode = 'EO020';
  end if;
  return true;
end
$function$;

-- pg_repack writes the rows anew too, but in the same place. A database without a row is no copy: tests empty their tables.
create or replace function :schema.is_copy()
  returns boolean
  language plpgsql
as $function$
begin
  return coalesce(
    (select pg_catalog.bool_or(not r_is_intact
        and (r_place ->> 'table' <> here ->> 'table' or r_place ->> 'cluster' <> here ->> 'cluster') is true)
      from :schema.origin_rows(), :schema.origin_place() as here),
    :schema.copy_is_loading());
end
$function$;

-- Whether this is a copy that only a person can adopt. It writes nothing, and the read-only role may call it.
create or replace function :schema.copy_waits()
  returns boolean
  language plpgsql
as $function$
begin
  if not :schema.is_copy() then
    return false;
  end if;
  return :schema.copy_is_loading()
    or exists (select from :schema.operation where expires_at = 'infinity')
    or exists (select from :schema.progress where scope like '["schedule",%') or exists (select from :schema.schedule)
    or exists (select from :schema.outbox) or exists (select from :schema.outbox_parked)
    or exists (select from :schema.outbox_quarantine) or exists (select from :schema.outbox_kept)
    or exists (select from :schema.inbox_waiting) or exists (select from :schema.inbox_quarantine)
    or :schema.has_sequence_behind();
end
$function$;

-- Whether rows may still arrive: a restore builds the indexes after it has loaded the rows.
create or replace function :schema.copy_is_loading()
  returns boolean
  language plpgsql
  stable
as $function$
begin
  return exists (
    select from pg_catalog.pg_class
    where oid in (':schema.progress'::regclass, ':schema.operation'::regclass, ':schema.outbox'::regclass, ':schema.inbox_waiting'::regclass)
      and (not relhasindex or oid in (select srrelid from pg_catalog.pg_subscription_rel)));
end
$function$;

-- The rows that say where this database comes from. Each holds the id of the transaction that wrote it. pg_upgrade and physical
-- copies keep a row's xmin and a table's oid, so the row stays intact. A dump or logical replication writes it anew.
-- A scan of this small table would lock all of it under SERIALIZABLE.
create or replace function :schema.origin_rows()
  returns table(r_id uuid, r_is_intact boolean, r_place jsonb)
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
begin
  return query
    select id, number = xmin::text::bigint and position::jsonb ->> 'table' = tableoid::text, position::jsonb
    from :schema.progress
    where id between '00000000-0000-0000-00c0-000000000000' and '00000000-0000-0000-00c0-ffffffffffff';
end
$function$;

-- The numbers that a rewrite of a table leaves alone. All databases of a server draw their oids from one counter.
-- The system identifier is null if the server hides it.
create or replace function :schema.origin_place()
  returns jsonb
  language sql
as $function$
  select pg_catalog.jsonb_build_object('cluster', :schema.cluster_id()::text, 'table', ':schema.progress'::regclass::oid::text)
$function$;

-- Makes this database the original. The id is random, so that data which is loaded into migrated tables brings a second row
-- instead of a conflict. The row's own xmin is stored, because inside a savepoint it is not the id of the transaction.
create or replace function :schema.origin_write()
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  update :schema.progress set position = :schema.origin_place()::text where id = any(array(select r_id from :schema.origin_rows()));
  if not found then
    insert into :schema.progress (id, scope, name, number, position)
      values (('00000000-0000-0000-00c0-' || pg_catalog.right(pg_catalog.gen_random_uuid()::text, 12))::uuid,
        'effectively-once', 'origin', 1, :schema.origin_place()::text);
  end if;
  update :schema.progress set number = xmin::text::bigint where id = any(array(select r_id from :schema.origin_rows()));
end
$function$;

-- Adopts a copy that has nothing to repeat. In an original, it renews a row that is missing, was rewritten or names a former place,
-- so that the next upgrade or rewrite is recognised too. Runs as the owner, because a relay may neither read jobs nor write the row.
-- It does nothing for a role that only reads. A failure is left to the next poll.
create or replace function :schema.origin_renew()
  returns void
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
  set lock_timeout to '100ms'
as $function$
declare
  v_caller name := coalesce(nullif(current_setting('role'), 'none'), session_user);
begin
  if (select bool_and(r_is_intact and r_place = :schema.origin_place()) from :schema.origin_rows()) or :schema.copy_waits() then
    return;
  end if;
  if not exists (
    select from unnest(array[':schema.operation', ':schema.inbox', ':schema.outbox']) as written
    where has_any_column_privilege(v_caller, written, 'insert')
  ) then
    return;
  end if;
  if :schema.is_copy() then
    insert into :schema.audit (actor, act, subject, reason)
      values ('effectively-once', 'database.adopt', current_database(), 'the copy has no unfinished work and no schedule');
  end if;
  perform :schema.origin_write();
exception when lock_not_available or insufficient_privilege or read_only_sql_transaction or serialization_failure then
  return;
end
$function$;

-- An operator's adoption. Returns whether work was waiting for it.
create or replace function :schema.origin_adopt()
  returns boolean
  language plpgsql
as $function$
declare
  v_is_copy boolean := :schema.is_copy();
begin
  perform :schema.origin_write();
  return v_is_copy;
end
$function$;

-- Null if the server does not reveal it.
create or replace function :schema.cluster_id()
  returns bigint
  language plpgsql
as $function$
begin
  return (select system_identifier from pg_catalog.pg_control_system());
exception when insufficient_privilege or feature_not_supported or undefined_function or object_not_in_prerequisite_state then
  return null;
end
$function$;
