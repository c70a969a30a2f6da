-- The doubt about calls that a restore may have lost.

-- Puts all work in doubt that may have run in a lost window. A job that was added after the window may repeat a lost one, unless
-- p_knows_lost says that `doubt` names each lost job or its starter.
create or replace function :schema.doubt_window(p_from_ms bigint, p_to_ms bigint, p_tick_ids json, p_knows_lost boolean)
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
    where expires_at = 'infinity' and :schema.job_may_have_run(job, p_from_ms, p_to_ms)
      and (not p_knows_lost or fence > 0 or created_at <= pg_catalog.to_timestamp(p_to_ms / 1000.0) or exists (
        select from :schema.doubt where doubt.id in (:schema.doubt_id(job.started_by), :schema.doubt_id('tick ' || job.id))));
  perform :schema.doubt_starters(p_from_ms, p_to_ms, p_tick_ids);
end
$function$;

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

-- Puts an unfinished operation in doubt. It counts as begun, because the first owner of a job does not read its steps.
-- The doubt of its start is used up, because its key may be used again.
create or replace function :schema.job_doubt(p_id uuid, p_from_ms bigint, p_to_ms bigint,
    p_had_other_id boolean)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_window text;
  v_start bytea := :schema.doubt_id('tick ' || p_id);
begin
  select pg_catalog.json_build_object('fromMs', least(pg_catalog.min(r_from_ms), p_from_ms),
      'toMs', greatest(pg_catalog.max(r_to_ms), p_to_ms),
      'hadOtherId', greatest(pg_catalog.bool_or(r_had_other_id), p_had_other_id))::text
    into v_window from :schema.doubt_of(p_id);
  update :schema.operation set fence = 1 where id = p_id and fence = 0;
  insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result)
    values (p_id, 1, '#restored', -2, 'memo', 'done', 2006, v_window)
    on conflict (operation_id, name) do update set result = excluded.result;
  delete from :schema.doubt where id = v_start;
  perform :schema.doubt_add(p_id::text, p_from_ms, p_to_ms, false);
end
$function$;

-- Puts a new job in doubt if its starter is, or if it is a tick of the window. An ordinary start reads only `doubt`, so that
-- at SERIALIZABLE it conflicts with no step. That table is empty until a restore, and a plan from that time must not scan it.
create or replace function :schema.job_inherit_doubt(p_id uuid, p_started_by text)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_starter bytea := :schema.doubt_id(p_started_by);
  v_doubt :schema.doubt;
  v_job :schema.operation;
begin
  select * into v_doubt from :schema.doubt where id in (v_starter, :schema.doubt_id('tick ' || p_id));
  if not found then
    return;
  end if;
  select * into v_job from :schema.operation where id = p_id;
  if p_started_by like '"%' then
    -- The payload holds the job's key, which is often the id of its event. An encrypted one may hold anything.
    v_doubt.had_other_id := v_doubt.had_other_id
      and (v_job.payload !~ '^[[{]' or pg_catalog.strpos(v_job.payload, pg_catalog.btrim(p_started_by, '"')) > 0);
  elsif v_doubt.id = v_starter then
    -- The doubt of an operation may have ended, and its key may have been used again.
    select * into v_doubt.from_ms, v_doubt.to_ms, v_doubt.had_other_id from :schema.doubt_of(p_started_by::uuid);
    -- The key of a child depends on when its parent was started, unless that is a child or a tick (src/domain/job/step/child-keys.ts).
    v_doubt.had_other_id := v_doubt.had_other_id or v_job.payload ~ '^encrypted:|[kK]ey":"child:' and exists (
      select from :schema.operation
      where id = p_started_by::uuid and created_at > pg_catalog.to_timestamp(v_doubt.from_ms / 1000.0)
        and payload !~ '[kK]ey":"(child:|[^"]*@[0-9-]{10}T)');
  end if;
  if v_doubt.from_ms is not null and :schema.job_may_have_run(v_job, v_doubt.from_ms, v_doubt.to_ms) then
    perform :schema.job_doubt(p_id, v_doubt.from_ms, v_doubt.to_ms, v_doubt.had_other_id);
  end if;
end
$function$;

-- Whether an unfinished operation may have run in the window. Only a new job that was due later has not.
create or replace function :schema.job_may_have_run(p_job :schema.operation,
    p_from_ms bigint, p_to_ms bigint)
  returns boolean
  language sql
  stable
as $function$
  select p_job.fence > 0 or :schema.doubt_is_outlasted(p_job.created_at, p_job.due_at, p_from_ms, p_to_ms) is not true
$function$;

-- p_name is an operation or a message as in operation.started_by, or `tick ` and the id of a job that a schedule may start.
-- It is hashed, because the id of a message may be personal data.
create or replace function :schema.doubt_id(p_name text)
  returns bytea
  language sql
  stable
as $function$
  select pg_catalog.sha256(pg_catalog.convert_to(p_name, 'UTF8'))
$function$;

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

-- Whether a delay from p_start to p_end cannot have ended in the window. One that began later may also have begun with the window.
create or replace function :schema.doubt_is_outlasted(p_start timestamptz, p_end timestamptz,
    p_from_ms bigint, p_to_ms bigint)
  returns boolean
  language sql
  stable
as $function$
  select extract(epoch from p_end) * 1000 - greatest(extract(epoch from p_start) * 1000 - p_from_ms, 0) > p_to_ms
$function$;

-- The events of a step in doubt may have been handled, perhaps under other ids. Its links name only the first ones.
create or replace function :schema.step_doubt_events()
  returns trigger
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_lost record;
  v_same uuid[] := '{}';
begin
  if not exists (select from :schema.doubt where id = :schema.doubt_id(new.operation_id::text)) then
    return null;
  end if;
  select * into v_lost from :schema.doubt_of(new.operation_id);
  if not found then
    return null;
  end if;
  -- In the window, this job may have been one of a whole batch, whose events have random ids.
  if not v_lost.r_had_other_id and new.name <> 'batch' then
    v_same := :schema.doubt_same_events(new.operation_id, v_lost.r_from_ms, v_lost.r_to_ms);
  end if;
  perform :schema.doubt_add(pg_catalog.to_json(added.id)::text, v_lost.r_from_ms, v_lost.r_to_ms, added.id::uuid <> all(v_same))
    from (
      select link ->> 0 from pg_catalog.json_array_elements(new.links::json -> 1) link
      union
      select id::text from :schema.outbox
        where (new.links::json ->> 2)::integer > 0 and created_at >= pg_catalog.now()
          and pg_catalog.left(id::text, 4) = pg_catalog.left(new.operation_id::text, 4)
    ) added (id);
  return null;
end
$function$;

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
  if (select applied_at from :schema.migration where name like '%new_server%') > v_kept or exists (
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
