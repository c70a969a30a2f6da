-- The view of src/contracts/store/job/job-view.ts, as JSON. These functions are stable, so one call reads one snapshot.
-- A query arrives without its members that are false.

-- The `View` for a `JobQuery`. Its further member `seen` is a hash of the facts that job_change compares.
create or replace function :schema.job_view(p_query jsonb)
  returns jsonb
  language plpgsql
  stable
  set enable_seqscan to 'off'
  set plan_cache_mode to 'force_generic_plan'
  set jit to 'off'
as $function$
declare
  v_id uuid := p_query ->> 'id';
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_named text[] := '{}';
  v_ids uuid[] := array[v_id];
  v_newest uuid;
  v_job :schema.operation;
  v_one jsonb;
  v_jobs jsonb := '[]';
  v_compared jsonb := '[]';
  v_view jsonb := '{"version": null, "listed": [], "acts": []}';
begin
  -- A standby may be behind.
  if pg_catalog.current_setting('transaction_read_only') = 'on' and not p_query ? 'dryRun' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if p_query ? 'steps' then
    v_named := array(select pg_catalog.jsonb_array_elements_text(p_query -> 'steps'));
  end if;
  if p_query ?| '{withRuns,withNewestRun}' then
    v_newest := coalesce((select job from :schema.job_latest where series = v_id), v_id);
  end if;
  if p_query ? 'withRuns' then
    -- The test of the state fits no index, so that the planner cannot prefer the one of all unfinished operations.
    v_ids := v_newest || array(
      select id from :schema.operation
      where id between (pg_catalog.left(v_id::text, 16) || '00-0000-000000000000')::uuid
          and (pg_catalog.left(v_id::text, 16) || 'ff-ffff-ffffffffffff')::uuid
        and state not in ('succeeded', 'rejected') and (id = v_id or pg_catalog.substr(id::text, 20, 1) = '0'));
  end if;
  for v_job in select * from :schema.operation where id = any(v_ids) order by id loop
    v_one := :schema.job_view_of(v_job, v_now, v_named, p_query ? 'withCalls');
    v_jobs := v_jobs || v_one;
    v_compared := v_compared || (v_one - 'signals' - case when p_query ? 'ignoresOwner' then 'owner' else '' end)
      || pg_catalog.to_jsonb((v_job.signals >= (p_query ->> 'signalsMax')::integer) is true);
  end loop;
  if p_query ? 'withVersion' then
    v_view := v_view || pg_catalog.jsonb_build_object('version', :schema.operation_version(v_id));
  end if;
  if p_query ?| '{withListed,providerKey}' then
    v_view := v_view || pg_catalog.jsonb_build_object('listed', :schema.job_view_listed(v_id, p_query ->> 'providerKey'));
  end if;
  if p_query ? 'withActs' then
    v_view := v_view || pg_catalog.jsonb_build_object('acts', :schema.job_view_acts(v_id, v_named));
  end if;
  v_view := v_view || pg_catalog.jsonb_build_object('newestRun', v_newest);
  return v_view || pg_catalog.jsonb_build_object('jobs', v_jobs, 'nowMs', extract(epoch from v_now) * 1000,
    'seen', pg_catalog.encode(pg_catalog.sha256(pg_catalog.textsend((v_compared || v_view)::text)), 'hex'));
end
$function$;

-- A `JobView`. A provisional outcome is stored in a parked row, whose not_applied is true or false.
create or replace function :schema.job_view_of(p_job :schema.operation, p_now timestamptz, p_named text[], p_with_calls boolean)
  returns jsonb
  language plpgsql
  stable
as $function$
declare
  v_is_provisional boolean := p_job.state = 'parked' and p_job.not_applied is not null;
  v_is_held boolean := (p_job.lease_until > p_now) is true;
  v_steps jsonb[] := '{}';
  v_has_steps boolean;
  v_refused jsonb;
begin
  if p_named <> '{}' or p_with_calls then
    v_steps := array(
      select pg_catalog.jsonb_build_object('name', name, 'position', position, 'state', state, 'resultVersion', result_version,
        'result', case when type = 'memo' then result end) || case when delivery is null then '{}' else pg_catalog.jsonb_build_object(
          'effect', pg_catalog.jsonb_build_object('delivery', delivery, 'requestHash', request_hash, 'providerKey', provider_key,
            'formerKeys', coalesce(former_keys, '{}'), 'unused', first_attempt_at is null, 'looks', looks, 'attempts', attempts,
            'answeredAttempt', answered_attempt, 'evidence', evidence, 'idHash', id_hash, 'extraHashes', coalesce(extra_hashes, '{}')))
        end
      from (
        select * from :schema.step where operation_id = p_job.id and name = any(p_named)
        union all
        select * from :schema.step where p_with_calls and operation_id = p_job.id and delivery is not null and name <> all(p_named)
      ) step
      order by position, name);
  end if;
  -- Above READ COMMITTED the snapshot may lack a step.
  if (p_job.fence > 0 and pg_catalog.current_setting('transaction_isolation') <> 'read committed') is not true then
    v_has_steps := exists (select from :schema.step where operation_id = p_job.id);
  end if;
  if p_job.refused is not null then
    v_refused := pg_catalog.jsonb_build_object('state', p_job.refused, 'hasPayload', p_job.payload is not null,
      'hasNewerRun', :schema.job_has_newer_run(p_job.id),
      'keyId', coalesce((select series from :schema.job_latest where job = p_job.id limit 1), p_job.id));
  end if;
  return pg_catalog.jsonb_build_object('id', p_job.id, 'kind', p_job.kind, 'version', coalesce(p_job.kind_version, 0),
    'state', case when not v_is_provisional then p_job.state when p_job.not_applied then 'rejected' else 'succeeded' end,
    'isProvisional', v_is_provisional, 'isExpired', p_job.expires_at <= p_now, 'isPrefetched', v_is_held and p_job.claims = 0,
    'startedAtMs', extract(epoch from p_job.created_at) * 1000,
    'owner', pg_catalog.jsonb_build_object('token', p_job.token, 'fence', coalesce(p_job.fence, 0), 'isHeld', v_is_held,
      'isDue', (p_job.due_at <= p_now) is true, 'claims', coalesce(p_job.claims, 0), 'failures', coalesce(p_job.failures, 0)),
    'mayHaveSteps', v_has_steps is not false, 'compensatesEarly', (p_job.compensates_early or p_job.compensates) is true,
    'steps', v_steps, 'refused', v_refused, 'rerun', p_job.rerun,
    'signals', pg_catalog.jsonb_build_object('count', coalesce(p_job.signals, 0), 'late', coalesce(p_job.late_signals, '{}')));
end
$function$;

-- Each `ListedCall` with this key. Without a key, those of the job: an entry with another begun_at is of a former life of its id.
create or replace function :schema.job_view_listed(p_id uuid, p_provider_key text)
  returns jsonb[]
  language plpgsql
  stable
as $function$
begin
  return array(
    select pg_catalog.jsonb_build_object('ref', :schema.unaccounted_ref(entry), 'id', operation_id, 'effect', name,
      'providerKey', provider_key, 'applied', applied, 'cause', cause, 'accountedAtMs', extract(epoch from accounted_at) * 1000)
    from (
      select entry, entry.* from :schema.unaccounted entry where p_provider_key is not null and provider_key = p_provider_key
      union all
      select entry, entry.* from :schema.unaccounted entry
      where p_provider_key is null and operation_id = p_id and begun_at = case
        when cause is null then (select created_at from :schema.step where operation_id = p_id and name = entry.name)
        else (select created_at from :schema.operation where id = p_id) end
    ) found
    order by found_at, operation_id, name, provider_key);
end
$function$;

-- The primary key as one text.
create or replace function :schema.unaccounted_ref(p_entry :schema.unaccounted)
  returns text
  language sql
  stable
as $function$
  select row(p_entry.operation_id, p_entry.name, p_entry.provider_key, extract(epoch from p_entry.begun_at))::text
$function$;

-- Each `KeptAct` on the job and on these calls of it. job_write has the format of `former`.
create or replace function :schema.job_view_acts(p_id uuid, p_named text[])
  returns jsonb[]
  language plpgsql
  stable
as $function$
begin
  return array(
    select pg_catalog.jsonb_build_object('ref', undo.seq || ' ' || subject, 'act', act, 'atMs', extract(epoch from undo.at) * 1000,
      'former', pg_catalog.jsonb_build_object('fence', former -> 'job' -> 'fence',
        'token', coalesce(former -> 'token', former -> 'job' -> 'token'), 'wasHeld', coalesce(former -> 'held', 'false'),
        'wasParked', former -> 'job' ->> 'state' = 'parked', 'actor', former -> 'actor', 'laterEvents', later.events,
        'laterUndos', later.undos, 'hasListed', (later.has_listed or (former ->> 'listed')::boolean) is true))
    from :schema.undo, lateral (
      select pg_catalog.count(*) as events, pg_catalog.count(*) filter (where event = 'undone') as undos,
        pg_catalog.bool_or(event = 'unaccounted') as has_listed
      from :schema.job_event where operation_id = p_id and seq > (former ->> 'event')::bigint
    ) later
    where subject = any(p_id::text || array(select p_id || '/' || pg_catalog.unnest(p_named))) and former ? 'job'
    order by undo.seq);
end
$function$;
