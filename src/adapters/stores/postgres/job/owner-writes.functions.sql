-- The writes of many owners in one commit. leases.functions.sql explains the settings.

-- Each write has a place in p_id, and up to five parts. A part has its own arrays, and its array p_*_of has the places of its writes.
-- The parts follow job.effect_decided, job.write_step, left.judge, job.complete_1 and job.release.
--
-- Answers the places of the stored writes, negated for a release that is `due`. Any other write is fenced, locked or paused, or has met
-- an answer or a step, and its later parts are left out.
create or replace function :schema.job_write(p_id uuid[], p_token uuid[], p_fence bigint[], p_after text[], p_unless_paused text[],
    p_answer_of integer[], p_answer_name text[], p_answer_state :schema.step_state[], p_answer_result text[],
    p_answer_version smallint[], p_attempt smallint[], p_answer_id_hash bigint[], p_over_proof_of text[], p_answer_evidence text[],
    p_step_of integer[], p_name text[], p_position integer[], p_type :schema.step_type[], p_step_state :schema.step_state[],
    p_result_version smallint[], p_result text[], p_delivery text[], p_request text[], p_request_hash text[], p_provider_key text[],
    p_evidence text[], p_facts text[], p_verdict text[], p_reference_hash bigint[], p_id_hash bigint[],
    p_settled_of integer[], p_settled_name text[],
    p_outcome_of integer[], p_outcome_state :schema.operation_state[], p_outcome_version smallint[], p_outcome text[],
    p_retention_ms bigint[], p_response bytea[], p_response_ms bigint[],
    p_release_of integer[], p_release_state :schema.operation_state[], p_due_in_ms bigint[], p_failures integer[], p_counted integer[],
    p_excused integer[], p_waited_ms bigint[], p_reason text[], p_detail text[], p_event text[], p_waits_for text[],
    p_repeats boolean[], p_compensates boolean[])
  returns text
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
  set jit to 'off'
as $function$
declare
  v_ending integer[] := p_outcome_of || p_release_of;
  v_mine integer[];
begin
  -- Steps of one operation may be stored side by side, so only its end takes the row for itself.
  v_mine := array(
    select n from pg_catalog.generate_subscripts(p_id, 1) n
    where not exists (select from pg_catalog.unnest(p_unless_paused) kind where :schema.job_is_paused(kind))
      and case
        when p_after[n] is not null and exists (
          select from pg_catalog.unnest(p_after[n]::text[]) earlier (name)
          where (select state in ('done', 'refused') from :schema.step where operation_id = p_id[n] and name = earlier.name) is not true)
        then false
        when n = any(v_ending) then (
          select true from :schema.operation job
          where job.id = p_id[n] and job.token = p_token[n] and job.fence = p_fence[n]
            and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
          for no key update skip locked)
        else (
          select true from :schema.operation job
          where job.id = p_id[n] and job.token = p_token[n] and job.fence = p_fence[n]
            and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
          for share skip locked)
      end);

  if v_mine && p_answer_of then
    with answered as (
      update :schema.step
      set fence = p_fence[n], state = p_answer_state[k], result = p_answer_result[k], result_version = p_answer_version[k],
        answered_attempt = p_attempt[k], request = null, unknown_since = null, evidence = p_answer_evidence[k],
        id_hash = p_answer_id_hash[k]
      from pg_catalog.unnest(p_answer_of) with ordinality given (n, k)
      where n = any(v_mine) and operation_id = p_id[n] and name = p_answer_name[k] and delivery is not null
        and (state in ('intended', 'unknown')
          or state = 'done' and provider_key = p_over_proof_of[k] and (answered_attempt is null or answered_attempt = p_attempt[k]))
      returning n
    )
    select array(select n from answered) || array(select n from pg_catalog.unnest(v_mine) n where n <> all(p_answer_of)) into v_mine;
  end if;

  if v_mine && p_step_of then
    with stored as (
      insert into :schema.step (
        operation_id, fence, name, position, type, state, result_version, result, delivery, request, request_hash, provider_key,
        evidence, facts, verdict, reference_hash, id_hash, key_generation, attempts, looks, first_attempt_at, last_attempt_at,
        unknown_since)
      select p_id[n], p_fence[n], p_name[k], p_position[k], p_type[k], p_step_state[k], p_result_version[k], p_result[k],
        p_delivery[k], p_request[k], p_request_hash[k], p_provider_key[k], p_evidence[k], p_facts[k], p_verdict[k],
        p_reference_hash[k], p_id_hash[k],
        case when p_delivery[k] is not null then 0 end,
        case when p_delivery[k] is not null then 1 end,
        case when p_delivery[k] is not null then 0 end,
        case when p_delivery[k] is not null then pg_catalog.clock_timestamp() end,
        case when p_delivery[k] is not null then pg_catalog.clock_timestamp() end,
        case when p_step_state[k] = 'unknown' then pg_catalog.clock_timestamp() end
      from pg_catalog.unnest(p_step_of) with ordinality given (n, k)
      where n = any(v_mine)
      on conflict (operation_id, name) do nothing
      returning operation_id, name
    )
    select array(
      select n from pg_catalog.unnest(v_mine) n
      where n <> all(p_step_of)
        or (p_id[n], p_name[pg_catalog.array_position(p_step_of, n)]) in (select operation_id, name from stored))
    into v_mine;
  end if;

  if v_mine && p_settled_of then
    update :schema.step set verdict = 'settled'
    from pg_catalog.unnest(p_settled_of) with ordinality given (n, k)
    where n = any(v_mine) and operation_id = p_id[n] and name = p_settled_name[k];
  end if;

  if v_mine && p_outcome_of then
    update :schema.operation job
    set state = p_outcome_state[k], outcome_version = p_outcome_version[k], outcome = p_outcome[k],
      expires_at = pg_catalog.clock_timestamp() + p_retention_ms[k] * interval '1 millisecond',
      response = p_response[k], response_expires_at = pg_catalog.clock_timestamp() + p_response_ms[k] * interval '1 millisecond',
      lease_until = null, due_at = null, payload = null, reason = null, resolved = null
    from pg_catalog.unnest(p_outcome_of) with ordinality given (n, k)
    where n = any(v_mine) and job.id = p_id[n];
  end if;

  if v_mine && p_release_of then
    with released as (
      update :schema.operation job
      set state = case when p_release_state[k] = 'unknown' and job.resolved then 'processing' else p_release_state[k] end,
        due_at = case
          when job.kind is null then null
          when (p_release_state[k] = 'unknown' or p_waits_for[k] is not null) and job.resolved then pg_catalog.clock_timestamp()
          when p_waits_for[k] is not null then pg_catalog.statement_timestamp() + p_due_in_ms[k] * interval '1 millisecond'
          else pg_catalog.clock_timestamp() + p_due_in_ms[k] * interval '1 millisecond'
        end,
        waits_for = p_waits_for[k],
        waits_until = case when p_waits_for[k] is not null
          then pg_catalog.statement_timestamp() + p_due_in_ms[k] * interval '1 millisecond' end,
        compensates = coalesce(p_compensates[k], job.compensates),
        claims = case when p_waits_for[k] is null then greatest(job.claims - 1, 0) else 0 end,
        failures = least(coalesce(p_counted[k], job.failures + p_failures[k]), 32767),
        excused = coalesce(p_excused[k], job.excused),
        waiting_since = case when p_counted[k] is null then job.waiting_since
          else pg_catalog.clock_timestamp() - p_waited_ms[k] * interval '1 millisecond' end,
        reason = pg_catalog.left(p_reason[k], 500), lease_until = null, resolved = null
      from pg_catalog.unnest(p_release_of) with ordinality given (n, k)
      where n = any(v_mine) and job.id = p_id[n]
      returning n, k, job.id, job.fence, job.reason, job.waits_until <> job.due_at as is_due
    ), replaced as (
      delete from :schema.job_event old
      using released
      where p_repeats[k] and old.operation_id = released.id
        and (old.fence, old.event) in ((released.fence - 1, 'released'), (released.fence, 'takenOver'))
        and (select true from :schema.job_event
          where operation_id = released.id and fence = released.fence - 1 and event = 'released' limit 1)
    ), logged as (
      insert into :schema.job_event (operation_id, fence, event, detail)
      select id, fence, p_event[k], coalesce(p_detail[k], reason) from released
    )
    select array(select case when is_due then -n else n end from released)
      || array(select n from pg_catalog.unnest(v_mine) n where n <> all(p_release_of))
    into v_mine;
  end if;
  return pg_catalog.array_to_string(v_mine, ',');
end
$function$;
