-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0044_control.sql
-- The controls that all processes obey. A listener is the consumer `listener:NAME`.
create table :schema.control (
  part text not null,
  name text not null,
  -- Paused while this is in the future. 'infinity' lasts until a resume, which sets these four columns to null.
  paused_until timestamptz,
  paused_at timestamptz,
  actor text,
  reason text,
  -- The next turn. Each claim moves it, and so does a provider's Retry-After.
  next_at timestamptz,
  -- The claimed jobs. Those with a live lease take a place.
  running uuid[],
  -- The versions that the last claim has asked for.
  versions integer[],
  -- The limit that the last claim has brought, and the line in which it ended.
  per_scope integer,
  last_line bigint,
  -- All jobs that became due before this were put in line.
  lined_until timestamptz,
  -- A provider's Retry-After, the job that got it, and the name and status of its call. The hold of a scope has a row of its own,
  -- whose name is the kind, a space and the line.
  held_until timestamptz,
  held_by uuid,
  held_for text,
  -- The control `limit:NAME` that the kind's last claim has used, and the time of that claim.
  shares text,
  shared_at timestamptz,
  -- That claim had a slot but no turn for a job: its due time, less the kind's head start.
  waits_since timestamptz,
  scope text,
  -- The time between two turns: of a tenant, or of the kind and of each of its scopes, as the last claim has brought them.
  turn_ms double precision,
  scope_turn_ms double precision,
  -- The last turn that the scope has taken.
  turn_at timestamptz,
  constraint control_pkey primary key (part, name),
  constraint control_part check (part = any (array['kind'::text, 'consumer'::text, 'scope'::text, 'tenant'::text, 'turn'::text, 'note'::text]))
);

-- From 0000_migration.sql
create table :schema.migration (
  version integer not null,
  name text not null,
  checksum text not null,
  breaking boolean not null,
  applied_at timestamptz not null default clock_timestamp(),
  constraint migration_pkey primary key (version),
  constraint migration_version_check check (version >= 0)
);
comment on table :schema.migration is 'Files of effectively-once applied to this schema. A release that does not know a breaking one refuses the schema.';

-- From 0031_process.sql
-- One row a minute for each process. refuse_hidden_rows leaves it out, because no guarantee depends on it.
create table :schema.process (
  at timestamptz not null default clock_timestamp(),
  id uuid not null,
  -- JSON text.
  sample text not null,
  constraint process_pkey primary key (at, id)
);

-- From 0007_progress.sql
create table :schema.progress (
  -- The first 16 bytes of SHA-256 over scope and name, as for operations.
  id uuid not null,
  scope text not null,
  name text not null,
  -- How often it was advanced: the next advance names it, so nobody goes on from an old position.
  number bigint not null,
  -- JSON text.
  "position" text not null,
  advanced_at timestamptz not null default clock_timestamp(),
  constraint progress_pkey primary key (id),
  constraint progress_numbered check (number > 0)
);

-- From 0029_progress_schedules.sql
-- An advance changes no indexed column, so it still writes no index entry.
create index progress_schedules on :schema.progress (id) where scope ~~ '["schedule",%'::text;

-- From 0035_repeat.sql
-- Counts, written later and as best effort. refuse_hidden_rows leaves it out, because no guarantee depends on it.
create table :schema.repeat (
  -- The id of an operation, or a hash of the id of a message.
  id uuid not null,
  part text not null,
  event text not null,
  -- The consumer, or empty.
  name text not null,
  count bigint not null,
  first_at timestamptz not null,
  last_at timestamptz not null,
  constraint repeat_pkey primary key (id, part, event, name)
);

-- From 0035_repeat.sql
create index repeat_last_at on :schema.repeat (last_at);

-- From 0068_schedule.sql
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
  "position" text not null,
  -- As in the row of a job, so it may be encrypted.
  payload text not null,
  constraint schedule_pkey primary key (id)
);

-- From 0068_schedule.sql
create index schedule_due on :schema.schedule (kind, due_at);

-- From 0068_schedule.sql
create index schedule_listed on :schema.schedule (due_at) where is_listed;

-- From 0068_schedule.sql
create index schedule_scope on :schema.schedule (scope, id);
