-- Messages that are kept for change data capture.

-- Why Debezium would not get a row that is inserted into the outbox now: missing, lost or unpublished. Null if it would, and
-- unchecked if this role cannot see that. Each transaction with messages for Debezium calls it, so it reads no view of all tables.
--
-- PostgreSQL does not record which publication a slot reads, so without a name every slot of this database counts, and a lost one
-- comes first. A slot has no confirmed position while it is being made, and skips the transactions that commit meanwhile. A
-- temporary one ends with its session. Only the plug-in pgoutput reads publications.
create or replace function :schema.outbox_gap(p_slot text, p_is_on_standby boolean,
    out r_gap text, out r_slot text)
  returns record
  language plpgsql
  set enable_seqscan to 'on'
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
create or replace function :schema.outbox_keep(p_row :schema.outbox, p_slot text)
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
