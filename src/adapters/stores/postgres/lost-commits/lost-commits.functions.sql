-- The check of a new server for lost commits. Functions run as the owner where the role of a relay or a consumer has no rights.

-- Whether work may be claimed. A standby passes, so that the claim fails as a write there does.
create or replace function :schema.server_is_open()
  returns boolean
  language plpgsql
  stable security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
begin
  return (select bool_or(started_ms = :schema.server_started_ms()) and bool_and(checked_at is not null) from :schema.server_start) is true
    or pg_is_in_recovery();
end
$function$;

-- The gate of claims.
create or replace function :schema.server_is_checked()
  returns boolean
  language plpgsql
  stable
as $function$
begin
  if :schema.server_is_open() then
    return true;
  end if;
  raise exception 'effectively-once checks this server before it claims work' using errcode = 'EO017';
end
$function$;

-- Milliseconds since the first claim that has to wait for the check; null if none does.
create or replace function :schema.server_check_ms()
  returns bigint
  language sql
  stable security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
  select (extract(epoch from statement_timestamp() - min(claimed_at)) * 1000)::bigint from :schema.server_start where checked_at is null
$function$;

-- Checks the unchecked servers for a process that wants to claim. Answers `wait`, `open` with the last entry that it has listed, or
-- `doubt` with a lost window. After `doubt`, the caller sends the ticks of that window, and each such call does one batch.
-- Only 0.7.0 varies p_is_last, which has no effect.
create or replace function :schema.server_check(p_tick_ids json, p_is_last boolean,
    out r_answer text, out r_from_ms bigint, out r_to_ms bigint, out r_loss text)
  returns record
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
declare
  v_server :schema.server_start := :schema.server_see();
  v_waits boolean;
begin
  r_answer := 'wait';
  if not pg_try_advisory_xact_lock(':schema.server_start'::regclass::oid::integer, 0) then
    return;
  end if;
  update :schema.server_start set claimed_at = coalesce(claimed_at, clock_timestamp()) where checked_at is null;
  -- A process that lives raises its counter within seconds. One whose connections are silent needs longer, and after a proven loss
  -- it is worth the wait: only that process knows which lost jobs it has run, and their callers are starting them again.
  select bool_or(clock_timestamp() < claimed_at + case
      when is_lost and awaited <> '{}' then interval '30 seconds'
      when change = 'restart' and not is_lost then interval '0'
      when change = 'hidden' or awaited = '{}' then interval '3 seconds'
      else interval '10 seconds' end),
      floor(extract(epoch from min(lost_from) filter (where :schema.server_verdict(server) = 'lost')) * 1000),
      ceil(extract(epoch from max(claimed_at)) * 1000)
    into v_waits, r_from_ms, r_to_ms
    from :schema.server_start server where checked_at is null;
  if v_waits then
    return;
  end if;
  if r_from_ms is not null then
    r_answer := case when p_tick_ids is null then 'doubt' else :schema.server_doubt_batch(r_from_ms, r_to_ms, p_tick_ids) end;
    if r_answer <> 'done' then
      return;
    end if;
    insert into :schema.audit (actor, act, subject, reason, detail)
      values ('effectively-once', 'database.doubt', current_database(), 'the database has lost commits',
        json_build_object('fromMs', r_from_ms, 'toMs', r_to_ms)::text);
  end if;
  delete from :schema.server_report;
  for v_server in
    update :schema.server_start server
      set checked_at = clock_timestamp(), is_lost = :schema.server_verdict(server) = 'lost', has_gap = true, check_position = null
      where checked_at is null returning *
  loop
    if :schema.server_verdict(v_server) <> 'sound' then
      r_loss := :schema.server_list(v_server, v_server.claimed_at);
    end if;
  end loop;
  r_answer := 'open';
end
$function$;

-- The stored schedules that may have started a tick up to p_to_ms, for p_tick_ids. Without a check in progress it shows none.
create or replace function :schema.server_due_schedules(p_to_ms bigint)
  returns table (r_scope text, r_key text, r_position text)
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
begin
  perform :schema.server_see();
  return query select scope collate "default", key, position from :schema.schedule
    where (is_listed or due_at <= to_timestamp(p_to_ms / 1000.0)) and exists (select from :schema.server_start where checked_at is null);
end
$function$;

-- Raises a process's counter. At its first visit to a server, it first compares what another server had confirmed to it: the counter
-- (p_started_ms, p_counter, p_at_ms), and the attempts of calls since then (p_calls). r_loss is the entry of a loss that this proves.
-- The process stays awaited until it has reported its jobs (./reports.functions.sql), which 0.7.0 does only after a loss of its own.
create or replace function :schema.server_raise(p_id uuid, p_started_ms bigint, p_counter bigint,
    p_at_ms bigint, p_calls json, p_has_written boolean, out r_started_ms bigint, out r_counter bigint,
    out r_at_ms bigint, out r_loss text)
  returns record
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
declare
  v_now :schema.server_start := :schema.server_see();
  v_at timestamptz := to_timestamp(p_at_ms / 1000.0);
  v_next :schema.server_start;
  v_is_lost boolean;
begin
  if p_started_ms = v_now.started_ms and not p_has_written then
    select p_started_ms, p_counter, p_at_ms into r_started_ms, r_counter, r_at_ms;
    return;
  end if;
  if p_started_ms is distinct from v_now.started_ms then
    v_is_lost := coalesce(
        (select counter < p_counter from :schema.server_writer where id = p_id and started_ms = p_started_ms),
        -- A missing row is no loss if it may have been purged, or if the database is younger.
        v_at > greatest(clock_timestamp() - interval '23 hours', (select min(seen_at) from :schema.server_start)), false)
      or (p_started_ms is not null or v_now.number > 1 and (v_now.checked_at < clock_timestamp() - interval '1 minute') is not true)
        and exists (
          select from json_to_recordset(p_calls) as made (id uuid, name text, attempt integer)
          left join :schema.operation job on job.id = made.id
          left join :schema.step on step.operation_id = made.id and step.name = made.name
          where job.id is null or job.expires_at = 'infinity' and coalesce(step.attempts, 0) < made.attempt);
    if not v_is_lost then
      update :schema.server_start set awaited = array_remove(awaited, p_id), has_witness = true, has_gap = true
        where p_id = any(awaited) and not exists (select from :schema.server_writer where id = p_id and kinds is not null);
    else
      -- Jobs of the window are due at once. A minute after the check they have run, and a doubt would only stop new ones.
      update :schema.server_start
        set is_lost = true,
          checked_at = case when is_lost or checked_at < clock_timestamp() - interval '1 minute' then checked_at end
        where number = coalesce(
          (select min(number) from :schema.server_start where number > (select number from :schema.server_start where started_ms = p_started_ms)),
          v_now.number)
        returning * into v_next;
      r_loss := :schema.server_list(v_next, v_at);
    end if;
    delete from :schema.server_writer where ctid = any(array(
      select ctid from :schema.server_writer where at < clock_timestamp() - interval '1 day' for update skip locked));
  end if;
  insert into :schema.server_writer as own (id, started_ms, counter, at) values (p_id, v_now.started_ms, 1, clock_timestamp())
    on conflict (id, started_ms) do update set counter = own.counter + 1, at = excluded.at
    returning started_ms, counter, floor(extract(epoch from at) * 1000) into r_started_ms, r_counter, r_at_ms;
end
$function$;

-- Follows each raise, and notes what the process does. Returns when the earliest unchecked window may have begun, or null.
create or replace function :schema.server_sign(p_id uuid, p_started_ms bigint, p_kinds text[], p_is_closed boolean)
  returns bigint
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
begin
  perform :schema.server_see();
  update :schema.server_writer set kinds = p_kinds, is_closed = p_is_closed
    where id = p_id and started_ms = p_started_ms and (kinds, is_closed) is distinct from (p_kinds, p_is_closed);
  return (select floor(extract(epoch from min(lost_from)) * 1000) from :schema.server_start where checked_at is null);
end
$function$;

-- Stores the row of the running server. Every function that writes as the owner begins here, so a role that only reads is refused.
create or replace function :schema.server_see()
  returns :schema.server_start
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
declare
  v_caller name := coalesce(nullif(current_setting('role'), 'none'), session_user);
  v_now :schema.server_start := :schema.server_now();
begin
  if not exists (
    select from unnest(array[':schema.operation', ':schema.inbox', ':schema.outbox']) as written
    where has_any_column_privilege(v_caller, written, 'insert')
  ) then
    raise exception 'permission denied for table server_start' using errcode = 'insufficient_privilege';
  end if;
  if not exists (select from :schema.server_start where started_ms = v_now.started_ms) then
    insert into :schema.server_start select (v_now).* on conflict do nothing;
    delete from :schema.server_start
      where number < v_now.number - 10 and (checked_at is not null or change in ('restart', 'hidden') and not is_lost);
  end if;
  return :schema.server_now();
end
$function$;

-- The row of the running server: the stored one, or else the one that server_see would store.
create or replace function :schema.server_now()
  returns :schema.server_start
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
declare
  v_now :schema.server_start;
  v_former :schema.server_start;
begin
  select * into v_now from :schema.server_start where started_ms = :schema.server_started_ms();
  if found then
    return v_now;
  end if;
  select * into v_former from :schema.server_start order by number desc limit 1;
  v_now.number := coalesce(v_former.number, 0) + 1;
  v_now.started_ms := :schema.server_started_ms();
  v_now.cluster := :schema.cluster_id();
  v_now.seen_at := clock_timestamp();
  v_now.has_witness := false;
  v_now.is_lost := false;
  v_now.kinds := '{}';
  v_now.has_gap := false;
  begin
    -- The control file keeps the former timeline until the first checkpoint after a promotion.
    v_now.timeline := ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer;
    v_now.change := case
      when v_former.number is null or v_now.cluster <> v_former.cluster or v_now.timeline = v_former.timeline then 'restart'
      when v_former.timeline is null then 'hidden'
      when pg_last_wal_receive_lsn() is not null then 'promotion'
      when pg_last_wal_replay_lsn() is not null then 'recovery'
      else 'rebooted' end;
  exception when insufficient_privilege or feature_not_supported or undefined_function or object_not_in_prerequisite_state then
    v_now.change := case when v_former.number is null then 'restart' else 'hidden' end;
  end;
  -- Not the server's replay time, which is null after a reboot, and too late after a crash.
  select coalesce(greatest(max(at), v_former.seen_at), v_now.seen_at) into v_now.lost_from
    from :schema.server_writer where started_ms = v_former.started_ms;
  v_now.awaited := array(
    select id from :schema.server_writer
    where started_ms = v_former.started_ms and not is_closed and at > v_now.lost_from - interval '1 minute');
  return v_now;
end
$function$;

create or replace function :schema.server_started_ms()
  returns bigint
  language sql
  stable
as $function$
  select pg_catalog.floor(pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time()) * 1000)::bigint
$function$;

-- `lost`, `possible` or `sound`, by the evidence so far.
create or replace function :schema.server_verdict(p_server :schema.server_start)
  returns text
  language sql
  stable
as $function$
  select case
    when p_server.is_lost then 'lost'
    when p_server.change in ('restart', 'hidden') then 'sound'
    when p_server.change = 'promotion' then case when is_complete then 'sound' else 'possible' end
    -- RDS reboots a replica that it promotes, and Patroni starts a primary through recovery.
    -- No restore brings back the last writes of every process within minutes.
    when is_complete and pg_catalog.to_timestamp(p_server.started_ms / 1000.0) < p_server.lost_from + interval '10 minutes' then 'sound'
    else 'lost' end
  from (select p_server.has_witness and p_server.awaited = '{}') as witnesses (is_complete)
$function$;

-- Lists a loss. An entry stays as it is, also an accepted one, unless it ends before p_until or was only possible.
create or replace function :schema.server_list(p_server :schema.server_start, p_until timestamptz)
  returns text
  language plpgsql
as $function$
declare
  v_id uuid := :schema.server_loss_id(p_server);
begin
  insert into :schema.progress as stored (id, scope, name, number, position)
    values (v_id, 'effectively-once', 'commits-lost', 1,
      :schema.server_loss(p_server, greatest(coalesce(p_server.claimed_at, pg_catalog.clock_timestamp()), p_until)))
    on conflict (id) do update set position = excluded.position
    where (stored.position::json ->> 'to')::timestamptz < p_until
      or stored.position like '%"possible"%' and excluded.position not like '%"possible"%';
  return (select position from :schema.progress where id = v_id);
end
$function$;

-- The running server if it shows a loss and has no entry yet. An operator who is about to start the processes needs to know.
create or replace function :schema.server_unlisted()
  returns setof :schema.server_start
  language sql
as $function$
  select * from :schema.server_now() server
  where checked_at is null and not exists (select from :schema.progress where id = :schema.server_loss_id(server))
    and case :schema.server_verdict(server) when 'lost' then true when 'possible' then not has_witness end
$function$;

-- The entry of `list`, as src/contracts/store/admin/lost-commits.ts describes it.
create or replace function :schema.server_loss(p_server :schema.server_start, p_to timestamptz)
  returns text
  language sql
  stable
as $function$
  select pg_catalog.json_strip_nulls(pg_catalog.json_build_object(
    'from', pg_catalog.to_char(p_server.lost_from at time zone 'UTC', format),
    'to', pg_catalog.to_char((p_to + interval '999 microseconds') at time zone 'UTC', format),
    'possible', nullif(:schema.server_verdict(p_server) = 'possible', false)))::text
  from (select 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"') as iso (format)
$function$;

-- The id of that entry in `progress`.
create or replace function :schema.server_loss_id(p_server :schema.server_start)
  returns uuid
  language sql
  immutable
as $function$
  select ('00000000000000000001' || pg_catalog.lpad(pg_catalog.to_hex(p_server.started_ms), 12, '0'))::uuid
$function$;
