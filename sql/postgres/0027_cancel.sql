-- 0027_cancel.sql (postgres)
-- why:        a job could not be cancelled (R46). A function, because only a statement that begins behind the row's lock sees
--             a step that was committing.
-- lock:       none on tables; catalog only.
-- compatible: yes. A cancelled operation has a negative version, which the previous release neither claims nor takes over.

-- Answers as src/contracts/store/cancel.ts describes. p_kind null: any kind. p_actor null: not audited.
create function :schema.job_cancel(
  p_id uuid, p_kind text, p_token uuid, p_outcome_version int, p_outcome text, p_retention_ms bigint, p_response bytea,
  p_response_ms bigint, p_dry boolean, p_actor text, p_reason text
) returns text language plpgsql volatile set lock_timeout = '2s' as $cancel$
declare
  v_job :schema.operation;
  v_answer text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() and (p_kind is null or kind = p_kind)
    for no key update;
  if not found then
    return 'notFound';
  elsif v_job.expires_at < 'infinity' then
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
$cancel$;

-- As in 0008, but a cancelled job is kept too: its replacement would skip its compensation.
create or replace function :schema.job_end(
  p_id uuid, p_token uuid, p_state :schema.operation_state, p_outcome_version int, p_outcome text,
  p_retention_ms bigint, p_detail text
) returns text language plpgsql volatile as $job_end$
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
      and (state = 'unknown' or state = 'intended' and looks < 32767)) then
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
$job_end$;
