-- 0043_call_hashes.sql (postgres)
-- why:        neither the reference of a call nor the provider's id led to its operation.
-- lock:       ACCESS EXCLUSIVE on step, catalog only. No row is filled, and the two indexes are built concurrently afterwards.
-- compatible: yes. Earlier releases leave the columns null, and the trigger empties them when those releases erase.

-- Of `facts.reference` (src/contracts/store/call-hashes.ts). 0: there is none. Null with facts: an earlier release stored them.
alter table :schema.step add column reference_hash bigint;
-- The same for the provider's id in the result of a call.
alter table :schema.step add column id_hash bigint;

-- Also removes the hashes.
create or replace function :schema.step_erase_facts()
  returns trigger
  language plpgsql
as $function$
begin
  new.facts := null;
  new.reference_hash := null;
  new.id_hash := null;
  return new;
end
$function$;

drop trigger step_erase_facts on :schema.step;
create trigger step_erase_facts before update of request_hash on :schema.step
  for each row when (new.request_hash = '') execute function :schema.step_erase_facts();

-- Also stores the hashes.
create or replace function :schema.job_write_steps(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_name text[], p_position integer[], p_type :schema.step_type[], p_state :schema.step_state[],
    p_result_version smallint[], p_result text[], p_delivery text[], p_request text[], p_request_hash text[],
    p_provider_key text[], p_evidence text[], p_facts text[], p_verdict text[], p_reference_hash bigint[],
    p_id_hash bigint[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_flags text;
begin
  with given as materialized (
    select u.id, u.token, coalesce(u.fence, p_fence[1]) as fence, coalesce(u.name, p_name[1]) as name,
      coalesce(u.position, p_position[1]) as position, coalesce(u.type, p_type[1]) as type,
      coalesce(u.state, p_state[1]) as state, coalesce(u.result_version, p_result_version[1]) as result_version,
      u.result, u.delivery, u.request, u.request_hash, u.provider_key, u.evidence, u.facts, u.verdict, u.reference_hash, u.id_hash,
      u.n
    from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_name),
      pg_catalog.unnest(p_position), pg_catalog.unnest(p_type), pg_catalog.unnest(p_state),
      pg_catalog.unnest(p_result_version), pg_catalog.unnest(p_result), pg_catalog.unnest(p_delivery),
      pg_catalog.unnest(p_request), pg_catalog.unnest(p_request_hash), pg_catalog.unnest(p_provider_key),
      pg_catalog.unnest(p_evidence), pg_catalog.unnest(p_facts), pg_catalog.unnest(p_verdict),
      pg_catalog.unnest(p_reference_hash), pg_catalog.unnest(p_id_hash)
    ) with ordinality as u(id, token, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, verdict, reference_hash, id_hash, n)
  ), mine as materialized (
    select u.n from given u join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence
      and o.state = 'processing' and o.lease_until > pg_catalog.clock_timestamp()
    for share of o skip locked
  ), stored as (
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, verdict, reference_hash, id_hash,
      key_generation, attempts, looks, first_attempt_at, last_attempt_at,
      unknown_since)
    select u.id, u.fence, u.name, u.position, u.type, u.state, u.result_version, u.result, u.delivery, u.request,
      u.request_hash, u.provider_key, u.evidence, u.facts, u.verdict, u.reference_hash, u.id_hash,
      case when u.delivery is not null then 0 end,
      case when u.delivery is not null then 1 end, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.state = 'unknown' then pg_catalog.clock_timestamp() end
    from given u join mine m on m.n = u.n order by u.n
    on conflict (operation_id, name) do nothing
    returning operation_id, name
  )
  select case when (select count(*) from stored) = pg_catalog.cardinality(p_id)
      then pg_catalog.repeat('s', pg_catalog.cardinality(p_id))
      else (select pg_catalog.string_agg(
          case when s.name is not null then 's' when m.n is null then 'f' else 'e' end, '' order by g.n)
        from given g left join mine m on m.n = g.n
          left join stored s on s.operation_id = g.id and s.name = g.name) end
    into v_flags;
  return v_flags;
end
$function$;

-- Also restores the hash of the result.
create or replace function :schema.undo_operation(p_undo :schema.undo, p_dry boolean)
  returns text
  language plpgsql
as $function$
declare
  v_former :schema.operation := pg_catalog.jsonb_populate_record(null:: :schema.operation, p_undo.former -> 'job');
  v_step :schema.step := pg_catalog.jsonb_populate_record(null:: :schema.step, p_undo.former -> 'step');
  v_job :schema.operation;
  v_later bigint;
  v_listed boolean;
begin
  select * into v_job from :schema.operation
    where id = v_former.id and expires_at > pg_catalog.clock_timestamp() for no key update;
  -- Acts are undone newest first, so each entry `undone` cancels one later act.
  select pg_catalog.sum(case when event = 'undone' then -1 else 1 end), pg_catalog.bool_or(event = 'unaccounted')
    into v_later, v_listed
    from :schema.job_event where operation_id = v_job.id and seq > (p_undo.former ->> 'event')::bigint;
  if v_job.id is null or v_job.fence <> v_former.fence or (p_undo.former ->> 'held')::boolean then
    return 'attempted';
  elsif v_job.state in ('succeeded', 'rejected') then
    return 'outcomeRead';
  elsif v_listed or (p_undo.former ->> 'listed')::boolean then
    return 'callListed';
  elsif v_later > 0 or v_job.token <> coalesce((p_undo.former ->> 'token')::uuid, v_former.token) then
    return 'changed';
  elsif p_dry then
    return 'undone';
  end if;
  if p_undo.act = 'operation.finish' then
    v_job.kind := p_undo.former ->> 'kind';
    v_job.payload := p_undo.former ->> 'payload';
  end if;
  -- A proof may have made the former state due while the operation had a finishing job. Without a kind nothing is due.
  update :schema.operation set token = v_former.token, state = v_former.state, claims = v_former.claims,
      failures = v_former.failures, reason = v_former.reason, kind = v_job.kind, payload = v_job.payload,
      due_at = case when v_job.kind is not null then v_former.due_at end,
      not_applied = null, outcome_version = 0, outcome = null, expires_at = 'infinity'
    where id = v_job.id;
  update :schema.step set state = v_step.state, result = v_step.result, result_version = v_step.result_version,
      looks = v_step.looks, provider_key = v_step.provider_key, unknown_since = v_step.unknown_since, evidence = v_step.evidence,
      id_hash = v_step.id_hash
    where operation_id = v_job.id and name = v_step.name;
  -- Separately, because the trigger step_keep_key overwrites the column when the key changes.
  update :schema.step set former_keys = v_step.former_keys where operation_id = v_job.id and name = v_step.name;
  insert into :schema.job_event (operation_id, fence, event, detail) values (v_job.id, v_job.fence, 'undone', p_undo.act);
  return 'undone';
end
$function$;
