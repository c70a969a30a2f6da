-- 0068_schedule.sql (postgres)
-- why:        applications make a schedule for each customer, and a worker must find the due ones among very many.
-- lock:       none on existing objects.
-- compatible: yes, the previous release does not read the table, and runs the jobs of its ticks like any others.

-- The schedules of `kind.schedule`.
create table :schema.schedule (
  -- The first 16 bytes of SHA-256 over kind, scope and key.
  id uuid not null,
  -- New with each write, so that only one of several workers moves the schedule on.
  token uuid not null,
  -- When a worker has to look at it next.
  due_at timestamptz not null,
  -- It has missed ticks, or cannot start its job.
  is_listed boolean not null,
  kind text collate "C" not null,
  -- That of its jobs, as JSON text.
  scope text collate "C" not null,
  key text not null,
  -- JSON text: its times and options, and how far it has come.
  position text not null,
  -- As in the row of a job, so it may be encrypted.
  payload text not null,
  constraint schedule_pkey primary key (id)
);

create index schedule_due on :schema.schedule (kind, due_at);
create index schedule_scope on :schema.schedule (scope, id);
create index schedule_listed on :schema.schedule (due_at) where is_listed;

-- Workers and gauges read this table from now on, and must not have to wait for new grants. A role that sees only some columns
-- of jobs gets neither keys nor payloads.
do $grant$
declare
  v_grant record;
begin
  for v_grant in
    select a.privilege_type as what, a.grantee
      from pg_catalog.pg_class as c, pg_catalog.aclexplode(c.relacl) as a
      where c.oid = ':schema.operation'::regclass
    union
    select 'select (kind, due_at, is_listed, position)', a.grantee
      from pg_catalog.pg_attribute as c, pg_catalog.aclexplode(c.attacl) as a
      where c.attrelid = ':schema.operation'::regclass and c.attname = 'due_at' and a.privilege_type = 'SELECT'
  loop
    execute pg_catalog.format('grant %s on %s to %s', v_grant.what, ':schema.schedule'::regclass,
      case when v_grant.grantee = 0 then 'public' else v_grant.grantee::regrole::text end);
  end loop;
end
$grant$;
