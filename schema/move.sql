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
  constraint doubt_pkey primary key (id)
);

-- From 0021_moves.sql
-- Null if the server does not reveal it.
create or replace function :schema.cluster_id()
  returns bigint
  language plpgsql
as $function$
begin
  return (select system_identifier from pg_catalog.pg_control_system());
exception when insufficient_privilege or feature_not_supported or undefined_function or object_not_in_prerequisite_state then
  return null;
end
$function$;

-- From 0063_copies.sql
-- Whether rows may still arrive: a restore builds the indexes after it has loaded the rows.
create or replace function :schema.copy_is_loading()
  returns boolean
  language plpgsql
  stable
as $function$
begin
  return exists (
    select from pg_catalog.pg_class
    where oid in (':schema.progress'::regclass, ':schema.operation'::regclass, ':schema.outbox'::regclass, ':schema.inbox_waiting'::regclass)
      and (not relhasindex or oid in (select srrelid from pg_catalog.pg_subscription_rel)));
end
$function$;

-- From 0063_copies.sql
-- Whether this is a copy that only a person can adopt. It writes nothing, and the read-only role may call it.
create or replace function :schema.copy_waits()
  returns boolean
  language plpgsql
as $function$
begin
  if not :schema.is_copy() then
    return false;
  end if;
  return :schema.copy_is_loading()
    or exists (select from :schema.operation where expires_at = 'infinity')
    or exists (select from :schema.progress where scope like '["schedule",%')
    or exists (select from :schema.outbox) or exists (select from :schema.outbox_parked)
    or exists (select from :schema.outbox_quarantine) or exists (select from :schema.outbox_kept)
    or exists (select from :schema.inbox_waiting) or exists (select from :schema.inbox_quarantine)
    or :schema.has_sequence_behind();
end
$function$;

-- From 0056_restore.sql
-- After a second restore, the window spans both.
create or replace function :schema.doubt_add(p_name text, p_from_ms bigint, p_to_ms bigint,
    p_had_other_id boolean)
  returns void
  language plpgsql
as $function$
begin
  insert into :schema.doubt as known (id, from_ms, to_ms, had_other_id)
    values (:schema.doubt_id(p_name), p_from_ms, p_to_ms, p_had_other_id)
    on conflict (id) do update set from_ms = least(known.from_ms, p_from_ms), to_ms = greatest(known.to_ms, p_to_ms);
end
$function$;

-- From 0056_restore.sql
-- p_name is an operation or a message as in operation.started_by, or `tick ` and the id of a job that a schedule may start.
-- It is hashed, because the id of a message may be personal data.
create or replace function :schema.doubt_id(p_name text)
  returns bytea
  language sql
  stable
as $function$
  select pg_catalog.sha256(pg_catalog.convert_to(p_name, 'UTF8'))
$function$;

-- From 0056_restore.sql
-- Whether a delay from p_start to p_end cannot have ended in the window. One that began later may also have begun with the window.
create or replace function :schema.doubt_is_outlasted(p_start timestamptz, p_end timestamptz,
    p_from_ms bigint, p_to_ms bigint)
  returns boolean
  language sql
  stable
as $function$
  select extract(epoch from p_end) * 1000 - greatest(extract(epoch from p_start) * 1000 - p_from_ms, 0) > p_to_ms
$function$;

-- From 0062_same_events.sql
-- Older rows were written before the loss. A window may begin earlier, so this is when the next server was first seen.
-- It runs as the owner, because the application's role needs no right on server_start.
create or replace function :schema.doubt_kept_until(p_from_ms bigint, p_to_ms bigint)
  returns timestamptz
  language sql
  stable security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
  select coalesce(min(seen_at), to_timestamp((p_from_ms + 1) / 1000.0)) from :schema.server_start
  where seen_at between to_timestamp((p_from_ms + 1) / 1000.0) and to_timestamp((p_to_ms + 1) / 1000.0)
$function$;

-- From 0056_restore.sql
-- The window of an operation that is in doubt; otherwise no row. The memo is described in src/contracts/store/job/lost-window.ts.
create or replace function :schema.doubt_of(p_id uuid)
  returns table(r_from_ms bigint, r_to_ms bigint, r_had_other_id boolean)
  language sql
  stable
as $function$
  select (result::json ->> 'fromMs')::bigint, (result::json ->> 'toMs')::bigint, (result::json ->> 'hadOtherId')::boolean
  from :schema.step
  where operation_id = p_id and name = '#restored' and result is not null
$function$;

-- From 0062_same_events.sql
-- The events of this transaction that had the same id in the lost window (src/domain/job/step/event-ids.ts). Nothing shows their
-- lost content, so it counts as the same only if the lost run had each of its values too: a time or a serial id would differ.
create or replace function :schema.doubt_same_events(p_id uuid, p_from_ms bigint, p_to_ms bigint)
  returns uuid[]
  language plpgsql
as $function$
declare
  v_from timestamptz := pg_catalog.to_timestamp(p_from_ms / 1000.0);
  v_kept timestamptz := :schema.doubt_kept_until(p_from_ms, p_to_ms);
  v_known text[];
begin
  -- An earlier release may have run the step, with random ids.
  if (select applied_at from :schema.migration where name like '%same_events%') > v_kept or exists (
    select from :schema.process
    where at between v_from - interval '10 minutes' and v_kept and sample ~ '"version":"0\.[0-6]\.'
  ) then
    return '{}';
  end if;
  select :schema.doubt_values(payload) || :schema.doubt_values(scope) || array(
      select pg_catalog.unnest(:schema.doubt_values(result)) from :schema.step
      where operation_id = p_id and state = 'done' and coalesce(delivery <> 'at-least-once', created_at < v_kept))
    into v_known from :schema.operation where id = p_id and created_at < v_kept;
  -- Only the newest rows, because the outbox may have a backlog.
  return array(
    select id
    from pg_catalog.generate_series(0, (select pg_catalog.max(lane) from :schema.outbox)) used (lane),
      lateral (select * from :schema.outbox where lane = used.lane order by seq desc limit 200) newest
    where case when created_at >= pg_catalog.now() and pg_catalog.left(id::text, 4) = pg_catalog.left(p_id::text, 4)
      then pg_catalog.right(id::text, 6) = pg_catalog.left(pg_catalog.encode(:schema.doubt_id(pg_catalog.left(id::text, 30)), 'hex'), 6)
        and encoding like '%text' and :schema.doubt_values(payload) <@ v_known
        and (ordering_key is null or ordering_key = any(v_known)) end);
end
$function$;

-- From 0061_new_server.sql
-- Puts the messages and ticks in doubt that may have started a job in a lost window. p_tick_ids is a list.
create or replace function :schema.doubt_starters(p_from_ms bigint, p_to_ms bigint, p_tick_ids json)
  returns void
  language plpgsql
as $function$
begin
  perform :schema.doubt_add(name, p_from_ms, p_to_ms, false)
    from (
      select pg_catalog.to_json(id)::text
      from (
        select id::text from :schema.outbox
        union select id::text from :schema.outbox_parked
        union select id::text from :schema.outbox_quarantine
        union select id::text from :schema.outbox_kept
        union select message_id from :schema.inbox_waiting
        union select message_id from :schema.inbox_quarantine where message_id is not null
      ) message
      union all
      select 'tick ' || id::uuid from pg_catalog.json_array_elements_text(p_tick_ids) id
    ) starter (name);
end
$function$;

-- From 0062_same_events.sql
-- The texts, numbers and booleans in JSON. Null for anything else, such as encrypted text.
create or replace function :schema.doubt_values(p_json text)
  returns text[]
  language plpgsql
  immutable
as $function$
begin
  return array(
    select part #>> '{}' from pg_catalog.jsonb_path_query(p_json::jsonb, 'strict $.**') part
    where pg_catalog.jsonb_typeof(part) in ('string', 'number', 'boolean'));
exception when data_exception or program_limit_exceeded then
  return null;
end
$function$;

-- From 0061_new_server.sql
-- Puts all work in doubt that may have run in a lost window.
create or replace function :schema.doubt_window(p_from_ms bigint, p_to_ms bigint, p_tick_ids json)
  returns void
  language plpgsql
as $function$
begin
  -- Counts the attempt that may have been lost, which outdates all evidence. A negative `looks` says that the call was applied.
  -- An operation that is already in doubt for this window has counted it, so its evidence is newer.
  update :schema.step
    set looks = least(looks, 0), attempts = least(attempts + 1, 32767),
      first_attempt_at = least(first_attempt_at, pg_catalog.to_timestamp(p_from_ms / 1000.0)),
      last_attempt_at = greatest(last_attempt_at, pg_catalog.to_timestamp(p_to_ms / 1000.0))
    where operation_id in (select id from :schema.operation where expires_at = 'infinity')
      and delivery is not null and state in ('intended', 'unknown')
      and not exists (select from :schema.doubt_of(step.operation_id) where r_from_ms <= p_from_ms and r_to_ms >= p_to_ms);
  perform :schema.job_doubt(id, p_from_ms, p_to_ms, false)
    from :schema.operation job
    where expires_at = 'infinity' and :schema.job_may_have_run(job, p_from_ms, p_to_ms);
  perform :schema.doubt_starters(p_from_ms, p_to_ms, p_tick_ids);
end
$function$;

-- From 0021_moves.sql
-- Runs as the owner, because an application's role need not have rights on every table. A locked table is no finding,
-- and neither is one that was given to another owner.
create or replace function :schema.has_sequence_behind()
  returns boolean
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
  set lock_timeout to '100ms'
as $function$
begin
  return exists (select from :schema.sequence_states(false) where r_highest > r_drawn);
exception when lock_not_available or insufficient_privilege then
  return false;
end
$function$;

-- From 0063_copies.sql
-- pg_repack writes the rows anew too, but in the same place. A database without a row is no copy: tests empty their tables.
create or replace function :schema.is_copy()
  returns boolean
  language plpgsql
as $function$
begin
  return coalesce(
    (select pg_catalog.bool_or(not r_is_intact
        and (r_place ->> 'table' <> here ->> 'table' or r_place ->> 'cluster' <> here ->> 'cluster') is true)
      from :schema.origin_rows(), :schema.origin_place() as here),
    :schema.copy_is_loading());
end
$function$;

-- From 0063_copies.sql
-- The condition of every poll. In an original it reads one row.
create or replace function :schema.is_original()
  returns boolean
  language plpgsql
as $function$
begin
  if (select pg_catalog.bool_and(r_is_intact) from :schema.origin_rows()) then
    return true;
  end if;
  perform :schema.origin_renew();
  return not :schema.is_copy();
end
$function$;

-- From 0021_moves.sql
-- Lifts every sequence that is behind its table and restores the order of each key. Needs READ COMMITTED. Runs as the owner,
-- because the role of an application may not set sequences; it changes nothing unless one is behind.
create or replace function :schema.lift_sequences(out r_lifted text[], out r_renumbered bigint)
  returns record
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
  set lock_timeout to '2s'
as $function$
declare
  v_state record;
  v_drawn bigint;
begin
  r_lifted := '{}';
  r_renumbered := 0;
  for v_state in select * from :schema.sequence_states(true) where r_highest > r_drawn loop
    if v_state.r_table = 'outbox' then
      -- A relay locks its lane first.
      lock table :schema.outbox_lane in exclusive mode;
    end if;
    -- No writer may draw a number between the look and the restart, which would then lower the sequence.
    execute pg_catalog.format('lock table :schema.%I in exclusive mode', v_state.r_table);
    execute 'select last_value - (not is_called)::int from ' || v_state.r_sequence into v_drawn;
    continue when v_drawn >= v_state.r_highest;
    -- Not setval, which would outlast a rollback of the new numbers below.
    execute pg_catalog.format('alter sequence %s restart with %s', v_state.r_sequence, v_state.r_highest + 1);
    r_lifted := r_lifted || v_state.r_table;
    r_renumbered := r_renumbered + case
      when v_state.r_table = 'outbox' then :schema.renumber_outbox(v_drawn)
      when v_state.r_table in ('inbox_waiting', 'job_event', 'undo') then :schema.renumber(v_state.r_table, v_drawn)
      else 0 end;
  end loop;
  -- A short outbox may have passed its older rows by itself.
  if r_lifted <> '{}' and 'outbox' <> all(r_lifted) then
    r_renumbered := r_renumbered + :schema.renumber_outbox(null);
  end if;
  -- Not for a mere lift: while a subscription still runs, this row would take the number of one that is yet to come.
  if r_renumbered > 0 then
    insert into :schema.audit (actor, act, subject, reason, detail)
      values ('effectively-once', 'sequences.lift', pg_catalog.array_to_string(r_lifted, ', '),
        'sequences were behind their tables', pg_catalog.json_build_object('renumbered', r_renumbered)::text);
  end if;
end
$function$;

-- From 0063_copies.sql
-- An operator's adoption. Returns whether work was waiting for it, also that of a relay of 0.6.0, which looks at its lane.
create or replace function :schema.origin_adopt()
  returns boolean
  language plpgsql
as $function$
declare
  v_is_copy boolean := :schema.is_copy();
begin
  perform :schema.origin_write();
  update :schema.outbox_lane set system_identifier = :schema.cluster_id() where system_identifier <> :schema.cluster_id();
  return v_is_copy or found;
end
$function$;

-- From 0063_copies.sql
-- The numbers that a rewrite of a table leaves alone. All databases of a server draw their oids from one counter.
-- The system identifier is null if the server hides it.
create or replace function :schema.origin_place()
  returns jsonb
  language sql
as $function$
  select pg_catalog.jsonb_build_object('cluster', :schema.cluster_id()::text, 'table', ':schema.progress'::regclass::oid::text)
$function$;

-- From 0063_copies.sql
-- Adopts a copy that has nothing to repeat. In an original, it renews a row that is missing, was rewritten or names a former place,
-- so that the next upgrade or rewrite is recognised too. Runs as the owner, because a relay may neither read jobs nor write the row.
-- It does nothing for a role that only reads. A failure is left to the next poll.
create or replace function :schema.origin_renew()
  returns void
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
  set lock_timeout to '100ms'
as $function$
declare
  v_caller name := coalesce(nullif(current_setting('role'), 'none'), session_user);
begin
  if (select bool_and(r_is_intact and r_place = :schema.origin_place()) from :schema.origin_rows()) or :schema.copy_waits() then
    return;
  end if;
  if not exists (
    select from unnest(array[':schema.operation', ':schema.inbox', ':schema.outbox']) as written
    where has_any_column_privilege(v_caller, written, 'insert')
  ) then
    return;
  end if;
  if :schema.is_copy() then
    insert into :schema.audit (actor, act, subject, reason)
      values ('effectively-once', 'database.adopt', current_database(), 'the copy has no unfinished work and no schedule');
  end if;
  perform :schema.origin_write();
exception when lock_not_available or insufficient_privilege or read_only_sql_transaction or serialization_failure then
  return;
end
$function$;

-- From 0063_copies.sql
-- The rows that say where this database comes from. Each holds the id of the transaction that wrote it. pg_upgrade and physical
-- copies keep a row's xmin and a table's oid, so the row stays intact. A dump or logical replication writes it anew.
-- A scan of this small table would lock all of it under SERIALIZABLE.
create or replace function :schema.origin_rows()
  returns table(r_id uuid, r_is_intact boolean, r_place jsonb)
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
begin
  return query
    select id, number = xmin::text::bigint and position::jsonb ->> 'table' = tableoid::text, position::jsonb
    from :schema.progress
    where id between '00000000-0000-0000-00c0-000000000000' and '00000000-0000-0000-00c0-ffffffffffff';
end
$function$;

-- From 0063_copies.sql
-- Makes this database the original. The id is random, so that data which is loaded into migrated tables brings a second row
-- instead of a conflict. The row's own xmin is stored, because inside a savepoint it is not the id of the transaction.
create or replace function :schema.origin_write()
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  update :schema.progress set position = :schema.origin_place()::text where id = any(array(select r_id from :schema.origin_rows()));
  if not found then
    insert into :schema.progress (id, scope, name, number, position)
      values (('00000000-0000-0000-00c0-' || pg_catalog.right(pg_catalog.gen_random_uuid()::text, 12))::uuid,
        'effectively-once', 'origin', 1, :schema.origin_place()::text);
  end if;
  update :schema.progress set number = xmin::text::bigint where id = any(array(select r_id from :schema.origin_rows()));
end
$function$;

-- From 0063_copies.sql
-- Raises EO020 in a copy that is not adopted.
create or replace function :schema.refuse_copy()
  returns boolean
  language plpgsql
as $function$
begin
  if not :schema.is_original() then
    raise exception 'this database is a copy, so effectively-once waits for adopt or reset-copy' using errcode = 'EO020';
  end if;
  return true;
end
$function$;

-- From 0021_moves.sql
-- Gives new numbers to the rows that were written after a move and got a lower number than older rows of their key, and to
-- the rows that follow them. Returns how many. The caller has locked the table and lifted its sequence.
-- v_rows selects place (null: the row is in another table and keeps its number), key, seq, at, and age, which is greater for
-- an older transaction. A row counts as older if both its age and its time say so, because a clock can be set back. If the
-- sequence of the outbox had begun again and reached p_drawn, a higher number proves it without any clock.
-- Outside the outbox a row may have changed since the move, so its transaction says nothing, and seq stands in for age.
create or replace function :schema.renumber(p_table text, p_drawn bigint)
  returns bigint
  language plpgsql
as $function$
declare
  -- Not a parameter: a gateway such as PostgREST lets its clients call the functions of a schema.
  v_rows text := case p_table
    when 'outbox' then $rows$
      select ctid, lane || '/' || ordering_key, seq, created_at, pg_catalog.age(xmin) from :schema.outbox
      union all
      select null, lane || '/' || ordering_key, seq, created_at, pg_catalog.age(xmin) from :schema.outbox_parked
      union all
      select null, lane || '/' || ordering_key, seq, created_at, pg_catalog.age(xmin) from :schema.outbox_quarantine$rows$
    when 'inbox_waiting' then $rows$
      select ctid, row(consumer, ordering_key)::text, seq, created_at, seq from :schema.inbox_waiting
      where (consumer, ordering_key) in (select consumer, ordering_key from :schema.inbox_waiting where seq <= $2)$rows$
    when 'job_event' then $rows$
      select ctid, operation_id, seq, at, seq from :schema.job_event
      where operation_id in (select operation_id from :schema.job_event where seq <= $2)$rows$
    when 'undo' then $rows$
      select ctid, row(subject, act)::text, seq, at, seq from :schema.undo
      where (subject, act) in (select subject, act from :schema.undo where seq <= $2)$rows$ end;
  v_place tid;
  v_count bigint := 0;
begin
  for v_place in execute 'with stored (place, key, seq, at, age) as (' || v_rows || $late$), judged as (
      select *, place is not null and (
          pg_catalog.bool_or(place is null) over (partition by seq)
          or key is not null and pg_catalog.max(age) over higher > age
            and (pg_catalog.min(at) over higher < at or seq <= $1 and pg_catalog.max(seq) over higher > $1)
        ) as is_late
      from stored
      window higher as (partition by key order by seq desc rows between unbounded preceding and 1 preceding)
    ), first_late as (
      select distinct on (key) key, seq, at, age from judged where is_late order by key, seq
    )
    select place from judged left join first_late using (key)
    where place is not null and (is_late or judged.seq > first_late.seq
      and not (judged.age > first_late.age and (judged.at < first_late.at or coalesce(judged.seq > $1, false))))
    order by judged.seq$late$ using case when p_table = 'outbox' then p_drawn end, p_drawn
  loop
    execute pg_catalog.format('update :schema.%I set seq = default where ctid = $1', p_table) using v_place;
    v_count := v_count + 1;
  end loop;
  return v_count;
end
$function$;

-- From 0021_moves.sql
-- p_drawn: where the sequence stood, if it was behind.
create or replace function :schema.renumber_outbox(p_drawn bigint)
  returns bigint
  language plpgsql
as $function$
declare
  v_count bigint;
begin
  lock table :schema.outbox_lane, :schema.outbox in exclusive mode;
  v_count := :schema.renumber('outbox',
    -- If most drawn numbers are not here, the sequence was copied too early and has not begun again.
    case when 2 * (select pg_catalog.count(*) from :schema.outbox where seq <= p_drawn) > p_drawn then p_drawn end);
  if v_count > 0 then
    -- An owner remembers rows by their numbers.
    update :schema.outbox_lane set owner = null, lease_until = null, fence = fence + 1;
  end if;
  return v_count;
end
$function$;

-- From 0021_moves.sql
-- For each sequence: the highest number that a row has, and the last one that was drawn. The rows are read first, so a
-- concurrent writer cannot make a sequence seem behind. job_event has no index on seq: without p_whole a sample stands for it.
create or replace function :schema.sequence_states(p_whole boolean)
  returns table(r_table text, r_sequence text, r_highest bigint, r_drawn bigint)
  language plpgsql
as $function$
declare
  v_ledger bigint;
begin
  begin
    select pg_catalog.max(seq) into v_ledger from :schema.ledger_entry;
  exception when others then
    -- A policy of the application can fail outside its transactions, for example if no tenant is set.
    if not pg_catalog.row_security_active(':schema.ledger_entry'::regclass) then
      raise;
    end if;
  end;
  for r_table, r_sequence, r_highest in
    select name, pg_catalog.pg_get_serial_sequence(':schema.' || name, number), coalesce(highest, 0) from (values
      ('outbox', 'seq', greatest(
        (select pg_catalog.max((select pg_catalog.max(seq) from :schema.outbox where lane = each_lane))
          from pg_catalog.generate_series(0, (select pg_catalog.max(lane) from :schema.outbox)) as each_lane),
        (select pg_catalog.max(seq) from :schema.outbox_parked),
        (select pg_catalog.max(seq) from :schema.outbox_quarantine),
        (select pg_catalog.max((former ->> 'seq')::bigint) from :schema.undo where act like 'outbox.%'))),
      ('inbox_waiting', 'seq', (select pg_catalog.max(seq) from :schema.inbox_waiting where seq > 0)),
      ('inbox_quarantine', 'id', greatest(
        (select pg_catalog.max(id) from :schema.inbox_quarantine),
        (select pg_catalog.max((former ->> 'id')::bigint) from :schema.undo where act like 'inbox.%'))),
      ('job_event', 'seq', (select pg_catalog.max(seq)
        from (select seq from :schema.job_event limit case when not p_whole then 1000 end) as sample)),
      ('undo', 'seq', (select pg_catalog.max(seq) from :schema.undo)),
      ('ledger_entry', 'seq', v_ledger),
      ('audit', 'seq', (select pg_catalog.max(seq) from :schema.audit))
    ) as numbered (name, number, highest)
  loop
    execute 'select last_value - (not is_called)::int from ' || r_sequence into r_drawn;
    return next;
  end loop;
end
$function$;
