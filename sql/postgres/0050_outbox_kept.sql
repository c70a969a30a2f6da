-- 0050_outbox_kept.sql (postgres)
-- why:        messages for Debezium were deleted although no slot kept them, and nothing showed a connector that had stopped.
-- lock:       none on existing objects.
-- compatible: yes, the previous release ignores the tables and the functions.

-- Copies of the messages that Debezium could not get, until they are inserted again. No relay of any release reads this table.
create table :schema.outbox_kept (
  lane smallint not null,
  seq bigint not null,
  id uuid not null,
  topic text not null,
  ordering_key text,
  payload text not null,
  encoding text not null,
  content_type text not null,
  headers text not null,
  created_at timestamptz not null,
  -- The slot that its process has named.
  slot text,
  -- With the id, because a moved database may draw a seq again.
  constraint outbox_kept_pkey primary key (lane, seq, id)
);

-- The slots that Debezium reads, as processes have last seen them. PostgreSQL keeps no history of a slot's position.
create table :schema.outbox_slot (
  name text not null,
  -- Its confirmed_flush_lsn, and when a process first saw that.
  position pg_lsn not null,
  moved_at timestamptz not null default clock_timestamp(),
  -- The half minutes since then in which messages were added, and the last of them.
  rounds integer not null default 0,
  round_at timestamptz not null default clock_timestamp(),
  constraint outbox_slot_pkey primary key (name)
);

-- Why Debezium would not get a row that is inserted into the outbox now: missing, lost or unpublished. Null if it would, and
-- unchecked if this role cannot see that. Each transaction with messages for Debezium calls it, so it reads no view of all tables.
--
-- PostgreSQL does not record which publication a slot reads, so without a name every slot of this database counts, and a lost one
-- comes first. A slot has no confirmed position while it is being made, and skips the transactions that commit meanwhile. A
-- temporary one ends with its session. Only the plug-in pgoutput reads publications.
create function :schema.outbox_gap(p_slot text, p_is_on_standby boolean, out r_gap text, out r_slot text)
  language plpgsql
  -- Its caller may have switched this off, and the cost of a disabled scan makes the server compile a statement.
  set enable_seqscan = on
as $function$
declare
  v_is_lost boolean;
  v_plugin text;
begin
  if not p_is_on_standby then
    select slot_name, wal_status = 'lost', plugin into r_slot, v_is_lost, v_plugin
      from pg_catalog.pg_replication_slots
      where database = pg_catalog.current_database() and not temporary and confirmed_flush_lsn is not null
        and slot_name = coalesce(p_slot, slot_name)
      order by wal_status = 'lost' desc nulls last, plugin = 'pgoutput' desc
      limit 1;
    r_gap := case when not found then 'missing' when v_is_lost then 'lost' end;
    if r_gap is not null or v_plugin <> 'pgoutput' then
      return;
    end if;
  end if;
  perform from pg_catalog.pg_publication as p
    where p.pubinsert and (p.puballtables or p.oid in (
      select prpubid from pg_catalog.pg_publication_rel where prrelid = ':schema.outbox'::regclass));
  -- PostgreSQL 14 lacks this catalog.
  if not found and pg_catalog.current_setting('server_version_num')::integer >= 150000 then
    perform from pg_catalog.pg_publication as p
      where p.pubinsert and p.oid in (
        select pnpubid from pg_catalog.pg_publication_namespace where pnnspid = ':schema'::regnamespace);
  end if;
  r_gap := case when not found then 'unpublished' end;
exception when insufficient_privilege then
  r_gap := 'unchecked';
end
$function$;

-- A function, because some libraries get our statements inside a WITH, where they cannot have a WITH that writes.
create function :schema.outbox_keep(p_row :schema.outbox, p_slot text)
  returns boolean
  language plpgsql
as $function$
begin
  insert into :schema.outbox_kept (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at, slot)
  values (p_row.lane, p_row.seq, p_row.id, p_row.topic, p_row.ordering_key, p_row.payload, p_row.encoding, p_row.content_type,
    p_row.headers, p_row.created_at, p_slot);
  return true;
end
$function$;

-- A role that adds messages for Debezium also deletes them, and must not have to wait for new grants. A role that only reads
-- the outbox gets what `list` needs.
do $grant$
declare
  v_grant record;
  v_role text;
begin
  for v_grant in
    select a.privilege_type = 'DELETE' as is_writer, a.grantee
      from pg_catalog.pg_class as c, pg_catalog.aclexplode(c.relacl) as a
      where c.oid = ':schema.outbox'::regclass and a.privilege_type in ('DELETE', 'SELECT')
    union
    select false, a.grantee
      from pg_catalog.pg_attribute as c, pg_catalog.aclexplode(c.attacl) as a
      where c.attrelid = ':schema.outbox'::regclass and c.attname = 'created_at' and a.privilege_type = 'SELECT'
  loop
    v_role := case when v_grant.grantee = 0 then 'public' else v_grant.grantee::regrole::text end;
    execute pg_catalog.format('grant %s on %s to %s',
      case when v_grant.is_writer then 'select, insert, update, delete' else 'select (lane, seq, id, topic, ordering_key, created_at)' end,
      ':schema.outbox_kept'::regclass, v_role);
    execute pg_catalog.format('grant %s on %s to %s',
      case when v_grant.is_writer then 'select, insert, update, delete' else 'select' end, ':schema.outbox_slot'::regclass, v_role);
  end loop;
end
$grant$;

-- Raises EO014 if row security may hide rows of the tables whose names are like p_tables. Policies that let this role read
-- and change every row are accepted, and so are the application's own policies on the ledger.
create or replace function :schema.refuse_hidden_rows(p_tables text)
  returns boolean
  language plpgsql
  stable
as $function$
declare
  v_tables text;
begin
  select pg_catalog.string_agg(c.relname, ', ' order by c.relname) into v_tables
    from pg_catalog.pg_class as c
    where c.relnamespace = ':schema'::regnamespace and c.relkind = 'r' and c.relrowsecurity and c.relname like p_tables
      -- The schema may also hold tables of the application.
      and c.relname in ('audit', 'control', 'inbox', 'inbox_quarantine', 'inbox_version', 'inbox_waiting', 'job_event', 'job_latest',
        'ledger_entry', 'ledger_movement', 'migration', 'operation', 'outbox', 'outbox_history', 'outbox_kept', 'outbox_lane',
        'outbox_parked', 'outbox_quarantine', 'outbox_slot', 'progress', 'route', 'secret', 'step', 'unaccounted', 'undo')
      and pg_catalog.row_security_active(c.oid)
      and exists (
        select from (values ('r', 'select'), ('w', 'update'), ('d', 'delete')) as command (letter, privilege)
        where pg_catalog.has_table_privilege(c.oid, command.privilege) and not (
          select coalesce(case when c.relname like 'ledger%' then command.letter <> 'r' or pg_catalog.bool_or(permits)
            else pg_catalog.bool_or(permits and is_true) and pg_catalog.bool_and(permits or is_true) end, false)
          from (
            select p.polpermissive as permits,
              coalesce(pg_catalog.pg_get_expr(p.polqual, p.polrelid) = 'true', not p.polpermissive) as is_true
            from pg_catalog.pg_policy as p
            where p.polrelid = c.oid and p.polcmd::text in ('*', command.letter) and exists (
              select from pg_catalog.unnest(p.polroles) as role
              where case when role = 0 then true else pg_catalog.pg_has_role(role, 'usage') end)
          ) as policy));
  if v_tables is not null then
    raise exception 'row-level security hides rows of effectively-once' using errcode = 'EO014', detail = v_tables;
  end if;
  return true;
end
$function$;
