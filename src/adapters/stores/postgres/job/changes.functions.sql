-- The writes of src/contracts/store/job/job-changes.ts. They arrive as JSON, with their members in snake case, and without those
-- that are false.

-- Answers stored, changed if job_view no longer has the hash p_seen, or busy if another transaction has the lock of a new run's key.
-- A function, because only a statement that begins after the rows' locks sees a step that was committing.
-- Without the time limit, an act that was reported as failed could take effect later, when the lock is free.
create or replace function :schema.job_change(p_query jsonb, p_seen text, p_ids uuid[], p_key_lock bigint, p_changes jsonb)
  returns text
  language plpgsql
  set lock_timeout to '2s'
  set enable_seqscan to 'off'
  set plan_cache_mode to 'force_generic_plan'
  set jit to 'off'
as $function$
declare
  v_id uuid := p_query ->> 'id';
  v_key text := p_query ->> 'providerKey';
  v_named text[];
  v_change jsonb;
begin
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  -- The purge, too, locks kept acts before their operations.
  if p_query ? 'withActs' then
    v_named := array(select pg_catalog.jsonb_array_elements_text(p_query -> 'steps'));
    perform from :schema.undo where subject = any(v_id::text || array(select v_id || '/' || pg_catalog.unnest(v_named)))
      order by seq for update;
  end if;
  perform from :schema.operation where id = any(p_ids) order by id for no key update;
  if p_query ? 'withActs' then
    -- An owner changes a call without writing the operation's row. Above READ COMMITTED, only this lock notices that.
    perform from :schema.step where operation_id = v_id and name = any(v_named) for update;
  end if;
  if v_key is not null then
    perform from :schema.unaccounted where provider_key = v_key order by operation_id, name, begun_at for update;
  elsif p_query ? 'withListed' then
    perform from :schema.unaccounted where operation_id = v_id order by name, begun_at for update;
  end if;
  if :schema.job_view(p_query) ->> 'seen' <> p_seen then
    return 'changed';
  end if;

  for v_change in select pg_catalog.jsonb_array_elements(p_changes -> 'jobs') loop
    perform :schema.job_write((v_change ->> 'id')::uuid, v_change -> 'writes');
  end loop;
  if p_changes ?| '{account,relist}' then
    update :schema.unaccounted entry
      set accounted_at = case when p_changes -> 'account' ? :schema.unaccounted_ref(entry) then pg_catalog.clock_timestamp() end
      where (provider_key = v_key or operation_id = v_id)
        and (p_changes -> 'account' ? :schema.unaccounted_ref(entry) or p_changes -> 'relist' ? :schema.unaccounted_ref(entry));
  end if;
  if p_changes -> 'audit' <> '[]' then
    insert into :schema.audit (actor, act, subject, reason, detail)
      select * from pg_catalog.jsonb_to_recordset(p_changes -> 'audit') entry (actor text, act text, subject text, reason text, detail text);
  end if;
  return 'stored';
end
$function$;

-- Carries out each `Write` on a job that the caller has locked. The triggers operation_ended and operation_left_signals list the
-- steps that an outcome leaves, and take them off the list at its undo.
create or replace function :schema.job_write(p_id uuid, p_writes jsonb)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_call text := pg_catalog.jsonb_path_query_first(p_writes, '$[*].call.name') #>> '{}';
  v_job :schema.operation;
  v_step :schema.step;
  v_write jsonb;
  v_fields jsonb;
  v_seq bigint;
  v_subject text;
  v_event bigint;
  v_has_listed boolean := false;
begin
  select * into v_job from :schema.operation where id = p_id;
  if v_call is not null then
    select * into v_step from :schema.step where operation_id = p_id and name = v_call;
  end if;
  for v_write in select pg_catalog.jsonb_array_elements(p_writes) loop
    v_fields := coalesce(v_write -> 'fields', v_write -> 'outcome');
    v_seq := pg_catalog.split_part(v_write ->> 'ref', ' ', 1);
    v_subject := pg_catalog.substr(v_write ->> 'ref', pg_catalog.length(v_seq::text) + 2);
    case v_write ->> 'do'
    when 'set' then
      update :schema.operation set token = coalesce((v_fields ->> 'token')::uuid, token), kind = coalesce(v_fields ->> 'kind', kind),
          payload = coalesce(v_fields ->> 'payload', payload), replaced_by = coalesce(v_fields ->> 'replaced_by', replaced_by),
          claims = coalesce((v_fields ->> 'claims')::smallint, claims), failures = coalesce((v_fields ->> 'failures')::smallint, failures),
          reason = case when v_fields ? 'reason' then v_fields ->> 'reason' else reason end
        where id = p_id;
    when 'markCancelled' then
      update :schema.operation set kind_version = -kind_version where id = p_id;
    when 'makeDue' then
      update :schema.operation set state = 'processing', lease_until = null, resolved = null, due_at = case when kind is not null
          then pg_catalog.clock_timestamp() + (v_write ->> 'delay_ms')::float8 * interval '1 millisecond' end
        where id = p_id;
    when 'alertOwner' then
      update :schema.operation set resolved = true where id = p_id;
    when 'finish' then
      update :schema.operation set token = (v_fields ->> 'token')::uuid, state = (v_fields ->> 'state'):: :schema.operation_state,
          not_applied = (v_fields ->> 'not_applied')::boolean, outcome_version = (v_fields ->> 'outcome_version')::smallint,
          outcome = v_fields ->> 'outcome', response = pg_catalog.decode(v_fields ->> 'response', 'base64'),
          expires_at = pg_catalog.clock_timestamp() + (v_fields ->> 'retention_ms')::float8 * interval '1 millisecond',
          response_expires_at = pg_catalog.clock_timestamp() + (v_fields ->> 'response_retention_ms')::float8 * interval '1 millisecond',
          lease_until = null, due_at = null, payload = null, reason = null, resolved = null
        where id = p_id;
      -- Separately, because the triggers act only on a final state. No reader returns the outcome of a parked row: it has to commit
      -- the final state first, so the row's lock decides between it and an undo.
      if v_write ? 'is_provisional' then
        update :schema.operation set state = 'parked', not_applied = state = 'rejected', payload = v_job.payload where id = p_id;
      end if;
    when 'makeFinal' then
      update :schema.operation set payload = null,
          state = case when not_applied then 'rejected' else 'succeeded' end:: :schema.operation_state
        where id = p_id;
    when 'log' then
      insert into :schema.job_event (operation_id, fence, event, detail)
        values (p_id, v_job.fence, v_write ->> 'event', v_write ->> 'detail') returning seq into v_event;
    when 'addSignal' then
      -- Above READ COMMITTED the snapshot may lack a time-out. The last clause makes that a conflict, which is retried.
      insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, verdict)
        values (p_id, v_job.fence, v_write ->> 'name', -1, 'memo', 'done', (v_write ->> 'result_version')::smallint,
          v_write ->> 'result', 'signal')
        on conflict do nothing;
      update :schema.operation set signals = coalesce(signals, 0) + 1, resolved = case when lease_until is not null then true end,
          due_at = case when waits_for = v_write ->> 'name' and waits_until = due_at
            then least(due_at, pg_catalog.clock_timestamp()) else due_at end
        where id = p_id;
    when 'addMark' then
      insert into :schema.step (operation_id, fence, name, position, type, state, result_version)
        values (p_id, v_job.fence, v_write ->> 'name', -1, 'memo', 'done', (v_write ->> 'result_version')::smallint)
        on conflict do nothing;
    when 'addLateSignal' then
      update :schema.operation set late_signals = late_signals || (v_write ->> 'name')
        where id = p_id and pg_catalog.array_position(late_signals, v_write ->> 'name') is null;
    when 'setCall' then
      -- The trigger step_keep_key keeps the former key.
      update :schema.step
        set (state, result, result_version, provider_key, looks, answered_attempt, evidence, id_hash, extra_hashes, unknown_since) = (
          select state, result, result_version, provider_key, looks, answered_attempt, evidence, id_hash, extra_hashes, case
            when not v_fields ? 'state' then unknown_since
            when state = 'unknown' then coalesce(unknown_since, pg_catalog.clock_timestamp()) end
          from pg_catalog.jsonb_populate_record(step, v_fields))
        where operation_id = p_id and name = v_write ->> 'name';
    when 'acceptChanged' then
      update :schema.step set may_change = true where operation_id = p_id and delivery is not null;
    when 'forgetRequests' then
      update :schema.step set request = null where operation_id = p_id and request is not null;
    when 'listCall' then
      v_has_listed := true;
      insert into :schema.unaccounted as entry (operation_id, name, provider_key, begun_at, scope, applied, cause)
        select p_id, name, v_write ->> 'provider_key', case when v_write ? 'cause' then v_job.created_at else created_at end, v_job.scope,
          v_write ? 'applied', v_write ->> 'cause'
        from :schema.step where operation_id = p_id and name = v_write ->> 'name'
        on conflict on constraint unaccounted_pkey do update set applied = excluded.applied, accounted_at = null,
          found_at = case when entry.accounted_at is null then entry.found_at else excluded.found_at end;
    when 'unlistRefused' then
      perform :schema.job_unlist(p_id, null, null);
    when 'startRun' then
      perform :schema.job_start_run(v_job, (v_write ->> 'run_id')::uuid, (v_write ->> 'key_id')::uuid, v_write ->> 'reason');
    when 'remember' then
      insert into :schema.undo (act, subject, former) values (v_write ->> 'act', pg_catalog.concat_ws('/', p_id, v_call),
        :schema.undo_state(v_job, v_event) || case v_write ->> 'act'
          when 'operation.resolve' then (select pg_catalog.jsonb_build_object('token', token) from :schema.operation where id = p_id)
          when 'operation.finish' then pg_catalog.jsonb_build_object('kind', v_job.kind, 'payload', v_job.payload)
          when 'effect.resolve' then pg_catalog.jsonb_build_object('step', pg_catalog.to_jsonb(v_step) - 'request',
            'held', (v_job.lease_until > pg_catalog.clock_timestamp()) is true, 'listed', v_has_listed,
            'actor', v_write -> 'call' -> 'actor')
          else '{}' end);
    when 'amend' then
      update :schema.undo set former = former || case when not v_write ? 'makes_due' then '{}' else pg_catalog.jsonb_build_object(
          'job', (former -> 'job') || pg_catalog.jsonb_build_object('state', 'processing', 'due_at', pg_catalog.clock_timestamp())) end
        || case when not v_write ? 'call' then '{}' else pg_catalog.jsonb_build_object(
          'actor', null, 'step', (former -> 'step') || (v_write -> 'call') || '{"unknown_since": null}') end
        where subject = v_subject and seq = v_seq;
    when 'restore' then
      perform :schema.job_restore(v_job, v_subject, v_seq);
    end case;
  end loop;
end
$function$;

-- The write `startRun`.
create or replace function :schema.job_start_run(p_job :schema.operation, p_run uuid, p_series uuid, p_reason text)
  returns void
  language plpgsql
as $function$
begin
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by,
    retention_ms, causes, parent, parent_start_ms, head_start_ms)
  values (p_run, pg_catalog.gen_random_uuid(), 'processing', p_job.fingerprint_mode, p_job.fingerprint_key, p_job.fingerprint,
    p_job.scope, 0, 'infinity', 0, pg_catalog.clock_timestamp(), 0, 0, p_job.kind, p_job.kind_version, p_job.payload,
    p_job.member_digests, p_job.trace, p_job.started_by, p_job.retention_ms, p_job.causes, p_job.parent, p_job.parent_start_ms,
    p_job.head_start_ms);
  update :schema.operation set rerun = p_run, expires_at = pg_catalog.clock_timestamp() + (expires_at - refused_at) where id = p_job.id;
  perform :schema.job_unlist(p_job.id, null, null);
  insert into :schema.job_latest (series, job) values (p_series, p_run) on conflict (series) do update set job = excluded.job;
  insert into :schema.job_event (operation_id, fence, event, detail) values (p_run, 0, 'redriven', p_reason);
end
$function$;

-- The write `restore`.
create or replace function :schema.job_restore(p_job :schema.operation, p_subject text, p_seq bigint)
  returns void
  language plpgsql
as $function$
declare
  v_kept jsonb;
  v_former :schema.operation;
  v_step :schema.step;
begin
  delete from :schema.undo where subject = p_subject and seq = p_seq returning former into strict v_kept;
  -- Only a hand-over has kept the kind and the payload.
  v_former := pg_catalog.jsonb_populate_record(p_job, (v_kept -> 'job') || (v_kept - 'token'));
  v_step := pg_catalog.jsonb_populate_record(v_step, coalesce(v_kept -> 'step', '{}'));
  update :schema.operation set token = v_former.token, state = v_former.state, claims = v_former.claims,
      failures = v_former.failures, reason = v_former.reason, kind = v_former.kind, payload = v_former.payload,
      due_at = case when v_former.kind is not null then v_former.due_at end,
      not_applied = null, outcome_version = 0, outcome = null, expires_at = 'infinity'
    where id = p_job.id;
  update :schema.step set state = v_step.state, result = v_step.result, result_version = v_step.result_version,
      looks = v_step.looks, provider_key = v_step.provider_key, unknown_since = v_step.unknown_since, evidence = v_step.evidence,
      id_hash = v_step.id_hash, answered_attempt = v_step.answered_attempt
    where operation_id = p_job.id and name = v_step.name;
  -- Separately, because the trigger step_keep_key overwrites the column when the key changes.
  update :schema.step set former_keys = v_step.former_keys where operation_id = p_job.id and name = v_step.name;
end
$function$;

-- The columns of an operation that acts change. p_event is the act's entry in the history.
create or replace function :schema.undo_state(p_job :schema.operation, p_event bigint)
  returns jsonb
  language sql
  stable
as $function$
  select pg_catalog.jsonb_build_object('event', p_event, 'job', pg_catalog.jsonb_build_object(
    'id', p_job.id, 'token', p_job.token, 'fence', p_job.fence, 'state', p_job.state, 'claims', p_job.claims,
    'failures', p_job.failures, 'reason', p_job.reason, 'due_at', p_job.due_at))
$function$;

-- Lets serializable senders go one at a time while an index is so small that they would meet on its pages. Always true.
--
-- An upsert as in operation_find cannot avoid the predicate lock here, because the check of the step's foreign key takes one too.
-- If each sender commits before the next one reads, their conflicts follow the order of their commits, which PostgreSQL accepts.
-- The wait is shorter than the default deadlock_timeout. A sender that gives up only risks a retry.
create or replace function :schema.job_signal_turn()
  returns boolean
  language plpgsql
  set lock_timeout to '750ms'
as $function$
declare
  v_small_bytes constant integer := 2 * 1024 * 1024;
  v_step :schema.step;
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(v_step)::text || '_pkey');
begin
  if pg_catalog.pg_relation_size(v_index) < v_small_bytes then
    perform pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended('effectively-once signal ' || v_index::oid, 0));
  end if;
  return true;
exception when lock_not_available then
  return true;
end
$function$;
