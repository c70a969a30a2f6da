-- 0065_reports.sql (postgres)
-- why:        after lost commits, every unfinished job was put in doubt, and a lost job that came again under a new key was not (I11).
-- lock:       ACCESS EXCLUSIVE on doubt, server_start and server_writer, catalog only.
-- compatible: yes. A process of the previous release counts as one that has not reported, and takes a doubt about money for a whole one.

-- A job that a process has claimed or added since a new server's lost_from. The check of that server uses the rows up.
create table :schema.server_report (
  id uuid not null,
  kind text,
  started_by text,
  at timestamptz not null,
  is_claimed boolean not null,
  constraint server_report_pkey primary key (id, is_claimed)
);

alter table :schema.server_writer
  -- The kinds that its workers serve. Null: its release sends no reports.
  add column kinds text[],
  -- The process has ended in order, so a server with this row has all its commits.
  add column is_closed boolean not null default false;

alter table :schema.server_start
  -- The kinds of the workers that have reported.
  add column kinds text[] not null default '{}',
  -- A process could not name all its jobs, or the reports are used up.
  add column has_gap boolean not null default false,
  -- Where the check continues.
  add column check_position jsonb;

alter table :schema.doubt
  -- Only calls that move money without a key are in doubt.
  add column only_money boolean not null default false;

-- Reports that came before this migration had no content.
update :schema.server_start set has_gap = true;

-- A new database lacks one of them, and psql and postgres.js print each notice.
set local client_min_messages to warning;
drop function if exists :schema.job_doubt(uuid, bigint, bigint, boolean);
drop function if exists :schema.doubt_add(text, bigint, bigint, boolean);
drop function if exists :schema.doubt_starters(bigint, bigint, json);

-- `doctor` expects the rights of an application's role on every table.
do $grant$
declare
  v_grant record;
begin
  for v_grant in
    select a.privilege_type as what, a.grantee
      from pg_catalog.pg_class as c, pg_catalog.aclexplode(c.relacl) as a
      where c.oid = ':schema.operation'::regclass
  loop
    execute pg_catalog.format('grant %s on %s to %s', v_grant.what, ':schema.server_report'::regclass,
      case when v_grant.grantee = 0 then 'public' else v_grant.grantee::regrole::text end);
  end loop;
end
$grant$;
