-- 0063_shared_bodies.sql (postgres)
-- why:        a large event was stored, compressed and logged once for each of its listeners.
-- lock:       ACCESS EXCLUSIVE on inbox_waiting, catalog only.
-- compatible: yes, the previous release takes a row with a shared body for one whose encryption key it lacks, and leaves it.

-- The body of an event that several rows of inbox_waiting share. It is deleted with the last of them.
create table :schema.inbox_body (
  id uuid not null,
  -- The rows that have it as `body_id`.
  waiting integer not null,
  body bytea not null,
  constraint inbox_body_pkey primary key (id)
);

alter table :schema.inbox_waiting
  -- If set, `body` is empty, and `transport` begins with a mark. The function inbox_whole gives the row its content.
  add column body_id uuid;

-- A role that works on waiting messages must not have to wait for new grants.
do $grant$
declare
  v_grant record;
begin
  for v_grant in
    select a.privilege_type as what, a.grantee
      from pg_catalog.pg_class as c, pg_catalog.aclexplode(c.relacl) as a
      where c.oid = ':schema.inbox_waiting'::regclass
  loop
    execute pg_catalog.format('grant %s on %s to %s', v_grant.what, ':schema.inbox_body'::regclass,
      case when v_grant.grantee = 0 then 'public' else v_grant.grantee::regrole::text end);
  end loop;
end
$grant$;
