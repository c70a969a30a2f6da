-- 0059_new_server.sql (postgres)
-- why:        after a fail-over or a restore, workers made the calls of the lost commits again before an operator could act (I11).
-- lock:       none on existing tables.
-- compatible: yes. The previous release does not wait for the check of a new server, but respects the doubt that it leaves.

-- Each server on which a process has found this database.
create table :schema.server_start (
  number integer not null,
  -- pg_postmaster_start_time(), in milliseconds since 1970.
  started_ms bigint not null,
  cluster bigint,
  timeline integer,
  -- How it came after the server before it.
  --   restart:   the same timeline, or another cluster.
  --   promotion: a new timeline, on a standby that had streamed.
  --   recovery:  a new timeline, without streaming.
  --   rebooted:  a new timeline, and a restart has erased how it began.
  --   hidden:    the server does not show its timeline.
  change text not null,
  seen_at timestamptz not null,
  -- The last time that the server before it is known to have stored.
  lost_from timestamptz not null,
  -- The writers of the minute before lost_from that have not been here yet.
  awaited uuid[] not null,
  -- One of those writers has been here.
  has_witness boolean not null,
  is_lost boolean not null,
  -- The first attempt to claim.
  claimed_at timestamptz,
  -- Claims wait while this is null in any row.
  checked_at timestamptz,
  constraint server_start_pkey primary key (number),
  constraint server_start_time unique (started_ms),
  constraint server_start_change check (change in ('restart', 'promotion', 'recovery', 'rebooted', 'hidden'))
);

-- The counter that a process has raised on a server. If a later server has a lower one, it has lost commits.
create table :schema.server_writer (
  id uuid not null,
  started_ms bigint not null,
  counter bigint not null,
  at timestamptz not null,
  constraint server_writer_pkey primary key (id, started_ms)
);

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
    execute pg_catalog.format('grant %s on %s, %s to %s', v_grant.what, ':schema.server_start'::regclass, ':schema.server_writer'::regclass,
      case when v_grant.grantee = 0 then 'public' else v_grant.grantee::regrole::text end);
  end loop;
end
$grant$;

-- The first server follows no other, so it needs no check.
do $first$
declare
  v_now timestamptz := clock_timestamp();
  v_timeline integer;
begin
  begin
    v_timeline := ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer;
  exception when insufficient_privilege or feature_not_supported or undefined_function or object_not_in_prerequisite_state then
    v_timeline := null;
  end;
  insert into :schema.server_start
      (number, started_ms, cluster, timeline, change, seen_at, lost_from, awaited, has_witness, is_lost, claimed_at, checked_at)
    values (1, floor(date_part('epoch', pg_postmaster_start_time()) * 1000), :schema.cluster_id(), v_timeline, 'restart',
      v_now, v_now, '{}', false, false, v_now, v_now);
end
$first$;
