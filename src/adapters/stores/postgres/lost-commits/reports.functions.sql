-- The jobs that processes report after lost commits, and the doubt that follows from them.

-- Takes a part of the jobs that the process p_id has claimed or added. p_is_whole is null until the last part, and then says whether
-- its memory covers the window. p_from_ms and p_to_ms are set if the process has proven a loss.
create or replace function :schema.server_take_report(p_id uuid, p_jobs json, p_is_whole boolean, p_from_ms bigint, p_to_ms bigint)
  returns void
  language plpgsql
  security definer
  set search_path to 'pg_catalog', 'pg_temp'
as $function$
declare
  v_jobs :schema.server_report[] := array(
    select (id, kind, "startedBy", statement_timestamp() - "ageMs" * interval '1 millisecond', "isClaimed"):: :schema.server_report
    from json_to_recordset(p_jobs) as job (id uuid, kind text, "startedBy" text, "ageMs" float8, "isClaimed" boolean));
begin
  perform :schema.server_see();
  perform pg_advisory_xact_lock(':schema.server_start'::regclass::oid::integer, 0);
  if p_from_ms is not null and not exists (select from :schema.server_start where checked_at is null and is_lost) then
    -- The check is over. Since its end, this process may have claimed jobs on this server.
    perform :schema.server_doubt_job(job, p_from_ms, p_to_ms)
      from unnest(v_jobs) job
      where is_claimed and (at < (select max(checked_at) from :schema.server_start)
        or not exists (select from :schema.operation where id = job.id and created_at < job.at));
  elsif exists (select from :schema.server_start where checked_at is null) then
    insert into :schema.server_report select * from unnest(v_jobs) on conflict do nothing;
    update :schema.server_start set check_position = null, has_gap = has_gap or p_is_whole is false where checked_at is null;
  end if;
  update :schema.server_start server
    set awaited = array_remove(awaited, p_id), has_witness = true, kinds = server.kinds || (
      select writer.kinds from :schema.server_writer writer
      where id = p_id and writer.started_ms <> :schema.server_started_ms() order by at desc limit 1)
    where p_id = any(awaited) and p_is_whole is not null;
end
$function$;

-- The report of 0.7.0, which has only the ages of the jobs that its workers have claimed.
create or replace function :schema.server_doubt_starts(p_id uuid, p_jobs json, p_from_ms bigint, p_to_ms bigint)
  returns void
  language plpgsql
as $function$
begin
  perform :schema.server_take_report(p_id, (
    select coalesce(pg_catalog.json_agg(pg_catalog.json_build_object('id', key, 'ageMs', value, 'isClaimed', true)), '[]')
    from pg_catalog.json_each(p_jobs)), false, p_from_ms, p_to_ms);
end
$function$;

-- Puts a reported job in doubt. If the database lacks it, it is in doubt when it is started again. It may then have another id, so
-- every job of its kind from its starter is in doubt too. The repeat of a lost request gives its events other ids, but the same origin.
create or replace function :schema.server_doubt_job(p_job :schema.server_report, p_from_ms bigint, p_to_ms bigint)
  returns void
  language plpgsql
as $function$
declare
  -- The old server may have worked on after the first claim here.
  v_to_ms bigint := greatest(p_to_ms, pg_catalog.ceil(extract(epoch from p_job.at) * 1000));
  v_is_unfinished boolean := (select expires_at = 'infinity' from :schema.operation where id = p_job.id);
  v_origin text := :schema.doubt_origin(p_job.started_by);
begin
  if v_is_unfinished then
    perform :schema.job_doubt(p_job.id, p_from_ms, v_to_ms, false, false);
  elsif v_is_unfinished is null then
    perform :schema.doubt_add('tick ' || p_job.id, p_from_ms, v_to_ms, false, false);
    -- A request from before the window is not repeated, and its other events are no repeats of this one.
    perform from :schema.operation
      where id between (v_origin || '-0000-0000-000000000000')::uuid and (v_origin || '-ffff-ffff-ffffffffffff')::uuid
        and created_at < pg_catalog.to_timestamp(p_from_ms / 1000.0);
    v_origin := case when not found then v_origin end;
    perform :schema.doubt_add(kind || ' of ' || starter, p_from_ms, v_to_ms, true, false)
      from pg_catalog.unnest(array['', p_job.kind]) kind, pg_catalog.unnest(array[p_job.started_by, v_origin]) starter
      where p_job.kind is not null and starter is not null;
  end if;
end
$function$;

-- How much of a lost window the reports explain.
--   all:  every process has reported, and its memory covers the window.
--   some: a process is missing, or workers run only for a time and so leave no row.
--   none: no process has survived.
create or replace function :schema.server_reported(out r_extent text, out r_kinds text[])
  returns record
  language plpgsql
  stable
as $function$
begin
  select case
      when not pg_catalog.bool_and(has_witness) then 'none'
      when pg_catalog.count(*) > 1 or pg_catalog.bool_or(has_gap or awaited <> '{}') or exists (
        -- src/domain/standstill/timed-workers.ts describes this line.
        select from :schema.progress
        where id = '03b9cb59-597b-54cf-1b84-ae328a79736b' and pg_catalog.min(server.lost_from)
          < advanced_at + greatest(600000, 2 * (position::json ->> 'gapMs')::float8) * interval '1 millisecond') then 'some'
      else 'all' end,
      pg_catalog.min(kinds)
    into r_extent, r_kinds
    from :schema.server_start server where checked_at is null and :schema.server_verdict(server) = 'lost';
end
$function$;

-- One batch of the check. Answers `doubt` if more follow, `wait`, or `done`. Each stage begins in a transaction of its own:
--   reports:  the reported jobs, and the ticks;
--   messages: the stored messages. From then on, each start of a job finds its own doubt;
--   starts:   waits for the transactions that may have started a job without finding it;
--   jobs:     the unfinished jobs.
create or replace function :schema.server_doubt_batch(p_from_ms bigint, p_to_ms bigint, p_tick_ids json)
  returns text
  language plpgsql
as $function$
declare
  v_until timestamptz := pg_catalog.clock_timestamp() + interval '100 milliseconds';
  v_position jsonb := (select check_position from :schema.server_start where started_ms = :schema.server_started_ms());
  v_extent text := (:schema.server_reported()).r_extent;
  v_job :schema.server_report;
  v_page bigint := v_position ->> 'page';
  v_open jsonb;
begin
  case coalesce(v_position ->> 'stage', 'reports')
  when 'reports' then
    -- A process that has reported would have named an added job if it had run it.
    for v_job in select * from :schema.server_report where is_claimed or v_extent <> 'all' limit 2000 loop
      perform :schema.server_doubt_job(v_job, p_from_ms, p_to_ms);
      delete from :schema.server_report where id = v_job.id and is_claimed = v_job.is_claimed;
      exit when pg_catalog.clock_timestamp() > v_until;
    end loop;
    if not found then
      perform :schema.doubt_ticks(p_from_ms, p_to_ms, p_tick_ids);
      v_position := '{"stage": "messages", "page": 0}';
    end if;
  when 'messages' then
    loop
      v_page := case when :schema.doubt_messages(p_from_ms, p_to_ms, v_page, v_page + 16) then v_page + 16 end;
      exit when v_page is null or pg_catalog.clock_timestamp() > v_until;
    end loop;
    v_position := pg_catalog.jsonb_build_object('stage', case when v_page is null then 'starts' else 'messages' end, 'page', v_page);
  when 'starts' then
    select pg_catalog.jsonb_agg(virtualtransaction) into v_open from pg_catalog.pg_locks
      where relation = ':schema.operation'::regclass and mode = 'RowExclusiveLock'
        and database = (select oid from pg_catalog.pg_database where datname = pg_catalog.current_database())
        and coalesce(v_position -> 'open' ? virtualtransaction, true);
    -- The default time limit of a guarded transaction.
    v_until := coalesce((v_position ->> 'until')::timestamptz, v_until + interval '30 seconds');
    v_position := case when v_open is null or pg_catalog.clock_timestamp() > v_until then '{"stage": "jobs"}'
      else pg_catalog.jsonb_build_object('stage', 'starts', 'open', v_open, 'until', v_until) end;
  else
    v_position := :schema.server_doubt_jobs(p_from_ms, p_to_ms, v_position, v_until);
    if v_position is null then
      return 'done';
    end if;
  end case;
  update :schema.server_start set check_position = v_position where started_ms = :schema.server_started_ms();
  return case when v_position ? 'open' then 'wait' else 'doubt' end;
end
$function$;

-- Judges the unfinished jobs after p_position, and writes only those in doubt. Returns the next position, or null after the last job.
create or replace function :schema.server_doubt_jobs(p_from_ms bigint, p_to_ms bigint, p_position jsonb, p_until timestamptz)
  returns jsonb
  language plpgsql
  set enable_seqscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_reported record := :schema.server_reported();
  v_from timestamptz := pg_catalog.to_timestamp(p_from_ms / 1000.0);
  v_to timestamptz := pg_catalog.to_timestamp(p_to_ms / 1000.0);
  v_state :schema.operation_state := coalesce(p_position ->> 'state', pg_catalog.enum_first(null:: :schema.operation_state)::text);
  v_created_at timestamptz := coalesce(p_position ->> 'createdAt', '-infinity');
  v_id uuid := coalesce(p_position ->> 'id', '00000000-0000-0000-0000-000000000000');
  v_job :schema.operation;
begin
  for v_job in
    select * from :schema.operation
    where expires_at = 'infinity' and (state, created_at, id) > (v_state, v_created_at, v_id)
    order by state, created_at, id
  loop
    if v_job.created_at > v_from and not :schema.doubt_is_whole(v_job.id) then
      perform :schema.job_inherit_doubt(v_job.id, v_job.started_by);
    end if;
    if v_reported.r_extent = 'none' or v_job.created_at <= v_to and (v_reported.r_extent = 'some' or v_job.lease_until is not null
        or v_job.due_at <= v_to and v_job.kind <> all(v_reported.r_kinds)) then
      if :schema.job_may_have_run(v_job, p_from_ms, p_to_ms) then
        perform :schema.job_doubt(v_job.id, p_from_ms, p_to_ms, false, false);
      end if;
    elsif v_job.created_at <= v_to and v_job.due_at <= v_to then
      -- A worker that began and ended inside the window has left no trace.
      perform :schema.job_doubt(v_job.id, p_from_ms, p_to_ms, false, true);
    end if;
    if pg_catalog.clock_timestamp() > p_until then
      return pg_catalog.jsonb_build_object('stage', 'jobs', 'state', v_job.state, 'createdAt', v_job.created_at, 'id', v_job.id);
    end if;
  end loop;
  return null;
end
$function$;
