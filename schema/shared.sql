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
  constraint control_pkey primary key (part, name),
  constraint control_part check (part = any (array['kind'::text, 'consumer'::text, 'scope'::text]))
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

-- From 0021_moves.sql
-- A statement that names pg_terminate_backend needs the right to it even if it never reaches the call.
create or replace function :schema.end_session()
  returns boolean
  language plpgsql
as $function$
begin
  perform :schema.refuse_transaction();
  return true;
end
$function$;

-- From 0001_operation.sql
-- The limits of open where the application has one of its own for the transaction (p_own), or the server knows none (null).
create or replace function :schema.limit_transaction(p_timeout_ms text, p_own text)
  returns void
  language plpgsql
as $function$
declare
  v_limit interval := (p_timeout_ms || ' milliseconds')::interval;
  v_statement text;
begin
  if p_own is not null then
    if p_own::interval > v_limit then
      perform pg_catalog.set_config('transaction_timeout', p_timeout_ms, true);
    end if;
    return;
  end if;
  v_statement := pg_catalog.current_setting('statement_timeout');
  if v_statement = '0' or v_statement::interval > v_limit then
    perform pg_catalog.set_config('statement_timeout', p_timeout_ms, true);
  end if;
  perform pg_catalog.set_config('idle_in_transaction_session_timeout', p_timeout_ms, true);
end
$function$;

-- From 0001_operation.sql
-- Opens an attempt and returns its transaction's id. Alone where the constraint decides; the gate does the same.
--
-- BEGIN of ours says DEFERRABLE, which changes nothing for a transaction that writes but can be asked. When BEGIN
-- failed (cancelled, refused by a proxy), statements sent behind it in the same trip would commit one by one, so the
-- session is ended before it reads them (EO007). EO005: this server is a standby, or the role is read-only.
--
-- The server itself bounds what a vanished owner can hold: the whole transaction since PostgreSQL 17, before that one
-- statement, and silence between two. A client that has gone without a FIN is noticed by neither for hours. A shorter
-- limit of the application's own stays.
create or replace function :schema.open(p_timeout_ms text)
  returns text
  language plpgsql
as $function$
declare
  v_limit text;
begin
  if pg_catalog.current_setting('transaction_deferrable') <> 'on'
    or pg_catalog.current_setting('transaction_read_only') = 'on'
  then
    perform :schema.refuse_transaction();
  end if;
  -- One expression each: plpgsql makes every expression ready anew in every transaction.
  v_limit := pg_catalog.current_setting('transaction_timeout', true);
  if v_limit = '0' then
    v_limit := pg_catalog.set_config('transaction_timeout', p_timeout_ms, true);
  else
    perform :schema.limit_transaction(p_timeout_ms, v_limit);
  end if;
  return pg_catalog.pg_current_xact_id();
end
$function$;

-- From 0042_serializable.sql
-- A function only for its setting: the planner would scan this small table, and under SERIALIZABLE lock all of it.
create or replace function :schema.progress_next(p_id uuid, p_from bigint, p_position text)
  returns setof bigint
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  return query
    update :schema.progress set number = number + 1, position = p_position, advanced_at = pg_catalog.clock_timestamp()
    where id = p_id and number = p_from
    returning number;
end
$function$;

-- From 0056_restore.sql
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
      and c.relname in ('audit', 'control', 'doubt', 'inbox', 'inbox_quarantine', 'inbox_version', 'inbox_waiting', 'job_event', 'job_latest',
        'ledger_entry', 'ledger_movement', 'migration', 'operation', 'outbox', 'outbox_history', 'outbox_kept', 'outbox_lane',
        'outbox_parked', 'outbox_quarantine', 'outbox_slot', 'progress', 'route', 'secret', 'step', 'unaccounted', 'undo')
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

-- From 0001_operation.sql
-- Why this transaction cannot be one of ours.
create or replace function :schema.refuse_transaction()
  returns void
  language plpgsql
as $function$
begin
  if pg_catalog.current_setting('transaction_deferrable') <> 'on' then
    perform pg_catalog.pg_terminate_backend(pg_catalog.pg_backend_pid());
    raise exception 'BEGIN did not run' using errcode = 'EO007';
  end if;
  -- On a standby every transaction is read-only.
  raise exception 'read-only' using errcode = 'EO005';
end
$function$;

-- From 0025_job_claim.sql
-- A session keeps its plans until the next ANALYZE. Those for a nearly empty table scan all of it for each job, and so does the
-- check of a foreign key, which no statement can influence. So a session plans anew after the table has grown sixteenfold.
create or replace function :schema.replan_if_grown(p_table regclass)
  returns void
  language plpgsql
as $function$
declare
  v_name text := 'effectively_once.size_of_' || p_table::oid;
  v_digits text := pg_catalog.length(pg_catalog.to_hex(pg_catalog.pg_relation_size(p_table)));
begin
  if pg_catalog.current_setting(v_name, true) is distinct from v_digits then
    discard plans;
    perform pg_catalog.set_config(v_name, v_digits, false);
  end if;
end
$function$;

-- From 0021_moves.sql
-- These two are in SQL so that the planner inlines them: without row security they cost no call.
create or replace function :schema.sees_operations()
  returns boolean
  language sql
  stable
as $function$
  select case when pg_catalog.row_security_active(':schema.operation'::regclass)
      or pg_catalog.row_security_active(':schema.step'::regclass)
    then :schema.refuse_hidden_rows('operation') and :schema.refuse_hidden_rows('step') else true end
$function$;

-- From 0021_moves.sql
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
