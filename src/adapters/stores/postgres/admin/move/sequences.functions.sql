-- Sequences that a move has left behind their rows.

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
