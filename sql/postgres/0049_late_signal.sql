-- 0049_late_signal.sql (postgres)
-- why:        a signal that had come after a cancel was stored if its sender repeated it during the compensation.
-- lock:       ACCESS EXCLUSIVE on operation, catalog only.
-- compatible: yes, the previous release ignores the column.

-- The names of the signals that were answered with `ended` while the job was unfinished.
alter table :schema.operation add column late_signals text[];

-- Answers in JSON, like src/contracts/store/signal-answer.ts. p_actor null: not audited.
-- A function, because only a statement that begins after the row's lock sees a time-out that was committing.
create or replace function :schema.job_signal(p_id uuid, p_kind text, p_name text, p_result text, p_result_version integer,
    p_signals_max integer, p_dry boolean, p_actor text, p_reason text)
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
