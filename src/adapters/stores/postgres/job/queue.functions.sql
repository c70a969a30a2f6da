-- The application's acts on a stored job.

-- Answers as src/contracts/store/job/cancel.ts describes. p_kind null: any kind. p_actor null: not audited.
-- A cancel also takes a refused job off the list, or reaches the run that a redrive has started for it.
create or replace function :schema.job_cancel(p_id uuid, p_kind text, p_token uuid,
    p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_response bytea, p_response_ms bigint,
    p_dry boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
  v_answer text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and (expires_at > pg_catalog.clock_timestamp() or coalesce(refused, rerun::text) is not null)
      and (p_kind is null or kind = p_kind)
    for no key update;
  if not found then
    return 'notFound';
  elsif v_job.rerun is not null then
    return :schema.job_cancel(v_job.rerun, p_kind, p_token, p_outcome_version, p_outcome, p_retention_ms, p_response,
      p_response_ms, p_dry, p_actor, p_reason);
  elsif v_job.expires_at < 'infinity' then
    if not p_dry and v_job.refused is not null then
      perform :schema.job_unlist(p_id, p_actor, p_reason);
    end if;
    return case when v_job.kind_version < 0 and v_job.state = 'rejected' then 'cancelled' else 'decided' end;
  end if;
  v_answer := case when v_job.kind is null then 'needsRetry' else 'cancelling' end;
  if v_job.kind_version < 0 then
    return v_answer;
  end if;
  -- Above READ COMMITTED the snapshot may lack a step, so the next owner decides.
  if (v_job.fence = 0 or pg_catalog.current_setting('transaction_isolation') = 'read committed')
    and not exists (select from :schema.step where operation_id = p_id) then
    v_answer := 'cancelled';
  end if;
  if p_dry then
    return v_answer;
  elsif v_answer = 'cancelled' then
    update :schema.operation set kind_version = -kind_version, token = p_token, state = 'rejected',
        outcome_version = p_outcome_version, outcome = p_outcome, response = p_response,
        expires_at = pg_catalog.clock_timestamp() + p_retention_ms * interval '1 millisecond',
        response_expires_at = pg_catalog.clock_timestamp() + p_response_ms * interval '1 millisecond',
        lease_until = null, due_at = null, payload = null, reason = null, resolved = null
      where id = p_id;
  else
    update :schema.operation set kind_version = -kind_version, token = p_token, state = 'processing', claims = 0, failures = 0,
        due_at = case when kind is not null then pg_catalog.clock_timestamp() end,
        lease_until = null, reason = null, resolved = null
      where id = p_id;
  end if;
  insert into :schema.job_event (operation_id, fence, event) values (p_id, v_job.fence, 'cancelled');
  if p_actor is not null then
    insert into :schema.audit (actor, act, subject, reason, detail)
      values (p_actor, 'operation.cancel', p_id::text, p_reason, pg_catalog.json_build_object('operation', v_job.state)::text);
  end if;
  return v_answer;
end
$function$;

-- Ends an unfinished operation with an outcome, and fences its owner if it has one. An operation that is parked, or one of
-- whose effects may have happened, is kept: only its proof or a person ends it (I11). So is one that is cancelled or has a
-- stored rejection: its replacement would skip its compensation. Answers ended, kept, decided, missing.
create or replace function :schema.job_end(p_id uuid, p_token uuid, p_state :schema.operation_state,
    p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_detail text)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'missing';
  end if;
  if v_job.state in ('succeeded', 'rejected') then
    return 'decided';
  end if;
  if v_job.state = 'parked' or v_job.kind_version < 0 or exists (select from :schema.step where operation_id = p_id
      and (name = '#rejected' or state = 'unknown' or state = 'intended' and looks < 32767)) then
    return 'kept';
  end if;
  update :schema.operation set state = p_state, token = p_token, outcome_version = p_outcome_version,
      outcome = p_outcome, expires_at = pg_catalog.clock_timestamp() + p_retention_ms * interval '1 millisecond',
      lease_until = null, due_at = null, payload = null, reason = null, resolved = null
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event, detail)
    values (p_id, v_job.fence, 'replaced', pg_catalog.left(p_detail, 500));
  return 'ended';
end
$function$;

-- Answers in JSON, like src/contracts/store/rules/signal-answer.ts. p_actor null: not audited.
-- A function, because only a statement that begins after the row's lock sees a time-out that was committing.
create or replace function :schema.job_signal(p_id uuid, p_kind text, p_name text,
    p_result text, p_result_version integer, p_signals_max integer, p_dry boolean, p_actor text,
    p_reason text)
  returns json
  language plpgsql
  set lock_timeout to '2s'
  set enable_seqscan to 'off'
as $function$
declare
  v_name text := p_name || '#signal';
  v_job :schema.operation;
  v_answer json;
  v_position integer;
begin
  if not p_dry then
    perform from :schema.operation where id = p_id for no key update;
  end if;
  select * into v_job from :schema.operation where id = p_id and kind = p_kind and expires_at > pg_catalog.clock_timestamp();
  select pg_catalog.json_build_object('result', result, 'resultVersion', result_version) into v_answer
    from :schema.step where operation_id = v_job.id and name = v_name;
  if found then
    return v_answer;
  end if;
  select position into v_position from :schema.step where operation_id = v_job.id and name = p_name;
  select pg_catalog.json_build_object('run', job) into v_answer
    from :schema.job_latest where v_position is null and series = p_id and job <> p_id;
  if found then
    return v_answer;
  elsif v_job.id is null then
    return '"notFound"';
  elsif v_job.expires_at < 'infinity' then
    -- The sender acts on an operator's outcome, so no undo may follow.
    if v_job.state = 'parked' then
      v_job.state := case when v_job.not_applied then 'rejected' else 'succeeded' end;
      update :schema.operation set state = v_job.state, payload = null where id = p_id and not p_dry;
    end if;
    return case when v_job.state = 'succeeded' then '"succeeded"' else '"ended"' end;
  elsif p_name = any(v_job.late_signals) or pg_catalog.cardinality(v_job.late_signals) >= p_signals_max then
    return '"ended"';
  elsif coalesce(
      (select (v_position < 1000) is true from :schema.step where operation_id = p_id and name = '#rejected'),
      v_job.kind_version < 0) then
    update :schema.operation set late_signals = late_signals || p_name where id = p_id and not p_dry;
    return '"ended"';
  elsif v_job.signals >= p_signals_max then
    return '"full"';
  end if;
  if not p_dry then
    -- Above READ COMMITTED the snapshot may lack a time-out. The last clause makes that a conflict, which is retried.
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, verdict)
      values (p_id, v_job.fence, v_name, -1, 'memo', 'done', p_result_version, p_result, 'signal') on conflict do nothing;
    update :schema.operation set signals = coalesce(signals, 0) + 1, resolved = case when lease_until is not null then true end,
        due_at = case when waits_for = v_name and waits_until = due_at then least(due_at, pg_catalog.clock_timestamp()) else due_at end
      where id = p_id;
    insert into :schema.job_event (operation_id, fence, event, detail) values (p_id, v_job.fence, 'resolved', v_name);
    if p_actor is not null then
      insert into :schema.audit (actor, act, subject, reason) values (p_actor, 'operation.signal', p_id || '/' || p_name, p_reason);
    end if;
  end if;
  return case when v_position is null then '"early"' else '"delivered"' end;
end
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

-- Takes the answer of job_payment_answer. `ended` becomes `listed` if a call of the job was ever left to a person.
create or replace function :schema.job_listed_answer(p_id uuid, p_answer json, p_is_payment boolean)
  returns json
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  if p_is_payment and p_answer::text = '"ended"' then
    perform from :schema.unaccounted
      where operation_id = p_id and cause <> 'signal' and begun_at = (select created_at from :schema.operation where id = p_id);
    if found then
      return '"listed"';
    end if;
  end if;
  return p_answer;
end
$function$;

-- Takes the answer of job_signal, which has locked the job, and replaces a time-out by the job's end if that is decided.
-- As in src/contracts/store/rules/signal-answer.ts.
create or replace function :schema.job_payment_answer(p_id uuid, p_answer json, p_is_payment boolean,
    p_dry boolean)
  returns json
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_job :schema.operation;
begin
  -- The formats of a time-out, plain and encrypted.
  if not p_is_payment or (p_answer ->> 'resultVersion' in ('2003', '3003')) is not true then
    return p_answer;
  end if;
  select * into v_job from :schema.operation where id = p_id;
  if v_job.expires_at < 'infinity' then
    -- The sender acts on an operator's outcome, so no undo may follow.
    if v_job.state = 'parked' then
      v_job.state := case when v_job.not_applied then 'rejected' else 'succeeded' end;
      update :schema.operation set state = v_job.state, payload = null where id = p_id and not p_dry;
    end if;
    return case when v_job.state = 'succeeded' then '"succeeded"' else '"ended"' end;
  elsif v_job.kind_version < 0 or exists (select from :schema.step where operation_id = p_id and name = '#rejected') then
    return '"ended"';
  end if;
  return p_answer;
end
$function$;

-- Follows job_cancel, which has locked the row, and passes its answer on. Makes the handler's keyed calls in doubt unknown.
-- A function, because it needs a snapshot from after that lock.
create or replace function :schema.effect_withhold(p_id uuid, p_answer text, p_withholds boolean,
    p_dry boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
as $function$
begin
  if not p_withholds or p_dry or p_answer not in ('cancelling', 'needsRetry') then
    return p_answer;
  end if;
  -- A repeated cancel revokes no lease, and the owner has read its steps.
  if exists (select from :schema.operation where id = p_id and lease_until > pg_catalog.clock_timestamp()) then
    return 'busy';
  end if;
  with withheld as (
    update :schema.step set state = 'unknown', unknown_since = coalesce(unknown_since, pg_catalog.clock_timestamp())
    where operation_id = p_id and position < 1000 and delivery = 'keyed' and state = 'intended' and looks < 32767
    returning name
  )
  insert into :schema.audit (actor, act, subject, reason)
    select p_actor, 'effect.withhold', p_id || '/' || name, p_reason from withheld where p_actor is not null;
  return p_answer;
end
$function$;
