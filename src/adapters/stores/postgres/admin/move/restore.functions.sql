-- The doubt about calls that a restore may have lost.

-- Puts all work in doubt that may have run in a lost window. The command of 0.7.0 sends p_knows_lost, which is always false.
create or replace function :schema.doubt_window(p_from_ms bigint, p_to_ms bigint, p_tick_ids json, p_knows_lost boolean)
  returns void
  language plpgsql
as $function$
begin
  perform :schema.job_doubt(id, p_from_ms, p_to_ms, false, false)
    from :schema.operation job
    where expires_at = 'infinity' and :schema.job_may_have_run(job, p_from_ms, p_to_ms);
  perform :schema.doubt_ticks(p_from_ms, p_to_ms, p_tick_ids);
  perform :schema.doubt_messages(p_from_ms, p_to_ms, 0, 4294967295);
end
$function$;

-- Puts the jobs in doubt that schedules may have started in a lost window. p_tick_ids is a list.
create or replace function :schema.doubt_ticks(p_from_ms bigint, p_to_ms bigint, p_tick_ids json)
  returns void
  language plpgsql
as $function$
begin
  perform :schema.doubt_add('tick ' || id::uuid, p_from_ms, p_to_ms, false, false)
    from pg_catalog.json_array_elements_text(p_tick_ids) id;
end
$function$;

-- Puts the stored messages in doubt, which may have started a job in a lost window. Their tables share no key, so a batch is a range
-- of pages, without p_end_page. Returns whether a table has further pages.
create or replace function :schema.doubt_messages(p_from_ms bigint, p_to_ms bigint, p_first_page bigint, p_end_page bigint)
  returns boolean
  language plpgsql
as $function$
declare
  v_first tid := pg_catalog.format('(%s,0)', p_first_page);
  v_end tid := pg_catalog.format('(%s,0)', p_end_page);
begin
  perform :schema.doubt_add(pg_catalog.to_json(id)::text, p_from_ms, p_to_ms, false, false)
    from (
      select id::text from :schema.outbox where ctid >= v_first and ctid < v_end
      union select id::text from :schema.outbox_parked where ctid >= v_first and ctid < v_end
      union select id::text from :schema.outbox_quarantine where ctid >= v_first and ctid < v_end
      union select id::text from :schema.outbox_kept where ctid >= v_first and ctid < v_end
      union select message_id from :schema.inbox_waiting where ctid >= v_first and ctid < v_end
      union select message_id from :schema.inbox_quarantine where ctid >= v_first and ctid < v_end and message_id is not null
    ) message;
  return exists (
    select from pg_catalog.unnest(array[':schema.outbox', ':schema.outbox_parked', ':schema.outbox_quarantine', ':schema.outbox_kept',
      ':schema.inbox_waiting', ':schema.inbox_quarantine']::regclass[]) stored
    where pg_catalog.pg_relation_size(stored) > p_end_page * pg_catalog.current_setting('block_size')::bigint);
end
$function$;

-- Puts an unfinished operation in doubt. It counts as begun, because the first owner of a job does not read its steps.
-- The doubt of its start is used up, because its key may be used again.
create or replace function :schema.job_doubt(p_id uuid, p_from_ms bigint, p_to_ms bigint,
    p_had_other_id boolean, p_only_money boolean)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_known record;
  v_only_money boolean := p_only_money and not :schema.doubt_is_whole(p_id);
  v_start bytea := :schema.doubt_id('tick ' || p_id);
begin
  select * into v_known from :schema.doubt_of(p_id);
  -- Counts the attempt that may have been lost, which outdates all evidence. A negative `looks` says that the call was applied.
  -- An operation that is already in doubt for this window has counted it, so its evidence is newer.
  if (v_known.r_from_ms <= p_from_ms and v_known.r_to_ms >= p_to_ms and (p_only_money or :schema.doubt_is_whole(p_id))) is not true then
    update :schema.step
      set looks = least(looks, 0), attempts = least(attempts + 1, 32767),
        first_attempt_at = least(first_attempt_at, pg_catalog.to_timestamp(p_from_ms / 1000.0)),
        last_attempt_at = greatest(last_attempt_at, pg_catalog.to_timestamp(p_to_ms / 1000.0))
      where operation_id = p_id and delivery is not null and state in ('intended', 'unknown')
        and (not p_only_money or delivery <> 'keyed' and facts is not null);
  end if;
  update :schema.operation set fence = 1 where id = p_id and fence = 0;
  insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result)
    values (p_id, 1, '#restored', -2, 'memo', 'done', 2006, pg_catalog.json_strip_nulls(pg_catalog.json_build_object(
      'fromMs', least(v_known.r_from_ms, p_from_ms), 'toMs', greatest(v_known.r_to_ms, p_to_ms),
      'hadOtherId', greatest(v_known.r_had_other_id, p_had_other_id), 'onlyMoney', nullif(v_only_money, false)))::text)
    on conflict (operation_id, name) do update set result = excluded.result;
  delete from :schema.doubt where id = v_start;
  perform :schema.doubt_add(p_id::text, p_from_ms, p_to_ms, false, v_only_money);
end
$function$;

-- Whether all calls of an operation are in doubt.
create or replace function :schema.doubt_is_whole(p_id uuid)
  returns boolean
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
begin
  return exists (select from :schema.step where operation_id = p_id and name = '#restored' and result not like '%onlyMoney%');
end
$function$;

-- Puts a new job in doubt if it has the id of a lost job or a tick of the window, if its starter has started a lost job of its kind,
-- or if its starter is in doubt. An ordinary start reads only `doubt`, so that at SERIALIZABLE it conflicts with no step. That table
-- is empty until a restore, and a plan from that time must not scan it.
create or replace function :schema.job_inherit_doubt(p_id uuid, p_started_by text)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_starter bytea := :schema.doubt_id(p_started_by);
  v_start bytea := :schema.doubt_id('tick ' || p_id);
  v_of_kind bytea := :schema.doubt_id(' of ' || p_started_by);
  v_of_origin bytea := :schema.doubt_id(' of ' || :schema.doubt_origin(p_started_by));
  v_doubt :schema.doubt;
  v_job :schema.operation;
begin
  perform from :schema.doubt where id in (v_starter, v_start, v_of_kind, v_of_origin);
  if not found then
    return;
  end if;
  select * into v_job from :schema.operation where id = p_id;
  v_of_kind := :schema.doubt_id(v_job.kind || ' of ' || p_started_by);
  v_of_origin := :schema.doubt_id(v_job.kind || ' of ' || :schema.doubt_origin(p_started_by));
  -- A parent may live for years, and its later children are new once its own doubt has ended.
  if p_started_by ~ '^[0-9a-f-]{36}$' then
    perform from :schema.operation where id = p_started_by::uuid and expires_at = 'infinity' and not :schema.doubt_is_whole(id);
    v_of_kind := case when not found then v_of_kind end;
  end if;
  select * into v_doubt from :schema.doubt where id in (v_starter, v_start, v_of_kind, v_of_origin)
    order by id = v_start desc, id = v_starter limit 1;
  if v_doubt.id = v_starter and p_started_by like '"%' then
    -- The payload holds the job's key, which is often the id of its event. An encrypted one may hold anything.
    v_doubt.had_other_id := v_doubt.had_other_id
      and (v_job.payload !~ '^[[{]' or pg_catalog.strpos(v_job.payload, pg_catalog.btrim(p_started_by, '"')) > 0);
  elsif v_doubt.id = v_starter then
    -- The doubt of an operation may have ended, and its key may have been used again.
    select * into v_doubt.from_ms, v_doubt.to_ms, v_doubt.had_other_id from :schema.doubt_of(p_started_by::uuid);
    v_doubt.only_money := not :schema.doubt_is_whole(p_started_by::uuid);
    -- The key of a child depends on when its parent was started, unless that is a child or a tick (src/domain/job/step/child-keys.ts).
    v_doubt.had_other_id := v_doubt.had_other_id or v_job.payload ~ '^encrypted:|[kK]ey":"child:' and exists (
      select from :schema.operation
      where id = p_started_by::uuid and created_at > pg_catalog.to_timestamp(v_doubt.from_ms / 1000.0)
        and payload !~ '[kK]ey":"(child:|[^"]*@[0-9-]{10}T)');
  end if;
  if v_doubt.from_ms is not null and :schema.job_may_have_run(v_job, v_doubt.from_ms, v_doubt.to_ms) then
    perform :schema.job_doubt(p_id, v_doubt.from_ms, v_doubt.to_ms, v_doubt.had_other_id, v_doubt.only_money);
  end if;
end
$function$;

-- If the starter is an event, the beginning of the id of the operation that has added it (src/domain/outbox/message.ts). Otherwise null.
create or replace function :schema.doubt_origin(p_started_by text)
  returns text
  language sql
  immutable
as $function$
  select pg_catalog.substring(p_started_by, '^"([0-9a-f]{8}-[0-9a-f]{4})-4[0-9a-f-]{21}"$')
$function$;

-- The table has no page before the first restore, and its size costs less than a look-up.
create or replace function :schema.doubt_is_used()
  returns boolean
  language sql
as $function$
  select pg_catalog.pg_relation_size(':schema.doubt'::regclass) > 0
$function$;

-- Whether a job with this id may have run in a lost window, and has not been started since.
create or replace function :schema.doubt_has_start(p_id uuid)
  returns boolean
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
declare
  v_start bytea := :schema.doubt_id('tick ' || p_id);
begin
  return exists (select from :schema.doubt where id = v_start);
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

-- p_name is an operation or a message as in operation.started_by, or `tick ` and the id of a job that may be started again.
-- `KIND of STARTER` says that this starter has started a lost job of the kind, and ` of STARTER` that there is such a kind.
-- The origin of an event counts as a starter there.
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
    p_had_other_id boolean, p_only_money boolean)
  returns void
  language plpgsql
as $function$
begin
  insert into :schema.doubt as known (id, from_ms, to_ms, had_other_id, only_money)
    values (:schema.doubt_id(p_name), p_from_ms, p_to_ms, p_had_other_id, p_only_money)
    on conflict (id) do update set from_ms = least(known.from_ms, p_from_ms), to_ms = greatest(known.to_ms, p_to_ms),
      only_money = known.only_money and p_only_money;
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
  perform :schema.doubt_add(pg_catalog.to_json(added.id)::text, v_lost.r_from_ms, v_lost.r_to_ms, added.id::uuid <> all(v_same),
      not :schema.doubt_is_whole(new.operation_id))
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
