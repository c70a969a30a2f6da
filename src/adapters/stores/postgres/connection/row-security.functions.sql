-- Row security that hides rows would make stored work look absent.

-- Raises EO014 if row security may hide rows of the tables whose names are similar to p_tables. Policies that let this role read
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
    where c.relnamespace = ':schema'::regnamespace and c.relkind = 'r' and c.relrowsecurity and c.relname similar to p_tables
      -- The schema may also hold tables of the application.
      and c.relname in ('audit', 'control', 'doubt', 'inbox', 'inbox_body', 'inbox_quarantine', 'inbox_version', 'inbox_waiting', 'job_event',
        'job_latest', 'ledger_entry', 'ledger_movement', 'migration', 'operation', 'outbox', 'outbox_history', 'outbox_kept', 'outbox_lane',
        'outbox_parked', 'outbox_quarantine', 'outbox_slot', 'progress', 'route', 'schedule', 'secret', 'step', 'unaccounted', 'undo')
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

-- This function and the next are in SQL so that the planner inlines them: without row security they cost no call. The server
-- still looks up each function that they name, at each run.
create or replace function :schema.sees_records()
  returns boolean
  language sql
  stable
as $function$
  select case when pg_catalog.row_security_active(':schema.operation'::regclass)
      or pg_catalog.row_security_active(':schema.step'::regclass)
    then :schema.refuse_hidden_rows('operation|step') else true end
$function$;

create or replace function :schema.sees_outbox()
  returns boolean
  language sql
  stable
as $function$
  select case when pg_catalog.row_security_active(':schema.outbox'::regclass)
      or pg_catalog.row_security_active(':schema.outbox_lane'::regclass)
      or pg_catalog.row_security_active(':schema.outbox_parked'::regclass)
      or pg_catalog.row_security_active(':schema.outbox_quarantine'::regclass)
    then :schema.refuse_hidden_rows('outbox%') else true end
$function$;
