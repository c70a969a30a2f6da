-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0056_restore.sql
-- Work that may have run in a lost window, so that the jobs which it starts are in doubt too. Only a restore adds rows.
create table :schema.doubt (
  -- From doubt_id.
  id bytea not null,
  -- The window, in milliseconds since 1970.
  from_ms bigint not null,
  to_ms bigint not null,
  -- true: an event that had another id in the window.
  had_other_id boolean not null,
  -- Only calls that move money without a key are in doubt.
  only_money boolean not null default false,
  constraint doubt_pkey primary key (id)
);

-- From 0065_reports.sql
-- A job that a process has claimed or added since a new server's lost_from. The check of that server uses the rows up.
create table :schema.server_report (
  id uuid not null,
  kind text,
  started_by text,
  at timestamptz not null,
  is_claimed boolean not null,
  constraint server_report_pkey primary key (id, is_claimed)
);

-- From 0059_new_server.sql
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
  -- The kinds of the workers that have reported.
  kinds text[] not null default '{}'::text[],
  -- A process could not name all its jobs, or the reports are used up.
  has_gap boolean not null default false,
  -- Where the check continues.
  check_position jsonb,
  constraint server_start_pkey primary key (number),
  constraint server_start_change check (change = any (array['restart'::text, 'promotion'::text, 'recovery'::text, 'rebooted'::text, 'hidden'::text])),
  constraint server_start_time unique (started_ms)
);

-- From 0059_new_server.sql
-- The counter that a process has raised on a server. If a later server has a lower one, it has lost commits.
create table :schema.server_writer (
  id uuid not null,
  started_ms bigint not null,
  counter bigint not null,
  at timestamptz not null,
  -- The kinds that its workers serve. Null: its release sends no reports.
  kinds text[],
  -- The process has ended in order, so a server with this row has all its commits.
  is_closed boolean not null default false,
  constraint server_writer_pkey primary key (id, started_ms)
);
