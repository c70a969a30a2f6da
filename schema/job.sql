-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0005_job.sql
-- Takeovers, failures, hand-backs, parking, acts of people: what happened to an operation, for whoever has to judge it.
-- The first claim and the completion are in the operation's row and write nothing here.
create table :schema.job_event (
  operation_id uuid not null,
  seq bigint not null generated always as identity,
  at timestamptz not null default clock_timestamp(),
  fence bigint not null,
  event text not null,
  detail text,
  constraint job_event_pkey primary key (operation_id, seq),
  constraint job_event_operation_id_fkey foreign key (operation_id) references :schema.operation(id) on delete cascade
);

-- From 0014_latest.sql
-- The newest job of those that were started for one key with whenExists: latest. It goes with that job.
create table :schema.job_latest (
  series uuid not null,
  job uuid not null,
  -- The earlier runs that were unfinished when the newest was stored. Null: they are found by the range of their ids, which also has
  -- every finished run of the key.
  earlier uuid[],
  constraint job_latest_pkey primary key (series),
  constraint job_latest_job_fkey foreign key (job) references :schema.operation(id) on delete cascade
);

-- From 0014_latest.sql
create index job_latest_job on :schema.job_latest (job);

-- From 0038_runs.sql
create trigger job_latest_moved before update of job on :schema.job_latest for each row execute function :schema.job_latest_moved();

-- From 0037_refused_jobs.sql
create trigger job_unlist_outdated after insert or update on :schema.job_latest for each row execute function :schema.job_unlist_outdated();
