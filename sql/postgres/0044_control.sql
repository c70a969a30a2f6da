-- 0044_control.sql (postgres)
-- why:        an operator could stop a kind, a listener or a consumer only by a deployment, or by cancelling its jobs.
-- lock:       none on existing objects.
-- compatible: yes, the previous release ignores the table.

-- The controls that all processes obey. A listener is the consumer `listener:NAME`.
create table :schema.control (
  part text not null,
  name text not null,
  -- Paused while this is in the future. 'infinity' lasts until a resume, which sets these four columns to null.
  paused_until timestamptz,
  paused_at timestamptz,
  actor text,
  reason text,
  constraint control_pkey primary key (part, name),
  constraint control_part check (part in ('kind', 'consumer'))
);

-- Claims read the table, so a role that works on jobs or messages must not have to wait for new grants.
-- A role that reads only some columns of operations gets those that `list` needs.
do $grant$
declare
  v_grant record;
begin
  for v_grant in
    select a.privilege_type as what, a.grantee
      from pg_catalog.pg_class as c, pg_catalog.aclexplode(c.relacl) as a
      where c.oid in (':schema.operation'::regclass, ':schema.inbox_waiting'::regclass)
    union
    select 'select (part, name, paused_until, paused_at, actor)', a.grantee
      from pg_catalog.pg_attribute as c, pg_catalog.aclexplode(c.attacl) as a
      where c.attrelid = ':schema.operation'::regclass and c.attname = 'state' and a.privilege_type = 'SELECT'
  loop
    execute pg_catalog.format('grant %s on %s to %s', v_grant.what, ':schema.control'::regclass,
      case when v_grant.grantee = 0 then 'public' else v_grant.grantee::regrole::text end);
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
        'ledger_entry', 'ledger_movement', 'migration', 'operation', 'outbox', 'outbox_history', 'outbox_lane', 'outbox_parked',
        'outbox_quarantine', 'progress', 'route', 'secret', 'step', 'unaccounted', 'undo')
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
