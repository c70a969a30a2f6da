-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0002_outbox.sql
-- Acts of operators, written in the transaction of the act (I16).
create table :schema.audit (
  seq bigint not null generated always as identity,
  at timestamptz not null default clock_timestamp(),
  actor text not null,
  act text not null,
  subject text not null,
  reason text not null,
  -- JSON: what was there before.
  detail text not null default '{}'::text,
  -- The role that had logged in, whatever `actor` says. Null: written before this file.
  db_user name,
  constraint audit_pkey primary key (seq)
);

-- From 0017_inspection.sql
-- The subject of an act on an operation begins with its id.
create index audit_subject on :schema.audit ("left"(subject, 36));

-- From 0013_audit.sql
create trigger audit_keep before delete or update or truncate on :schema.audit for each statement execute function :schema.audit_refuse();
alter table :schema.audit enable always trigger audit_keep;

-- From 0013_audit.sql
create trigger audit_sign before insert on :schema.audit for each row execute function :schema.audit_sign();

-- From 0016_undo.sql
-- The state before an act. Purge removes old rows. No foreign key, which would slow the removal of every operation.
create table :schema.undo (
  seq bigint not null generated always as identity,
  at timestamptz not null default clock_timestamp(),
  act text not null,
  subject text not null,
  former jsonb not null,
  constraint undo_pkey primary key (subject, act, seq)
);

-- From 0016_undo.sql
create index undo_age on :schema.undo (at);
