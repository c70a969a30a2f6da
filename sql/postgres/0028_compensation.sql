-- 0028_compensation.sql (postgres)
-- why:        a newer job could end an operation in the middle of its compensation, and resolve could let it succeed beside its
--             refund (I12). Only a check behind the row's lock sees a rejection or a cancel that has just been stored.
-- lock:       none on tables; catalog only.
-- compatible: yes, the functions keep their arguments and answers. They protect the acts of the previous release too.

-- As in 0027, but an operation with a stored rejection is kept too.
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
$job_end$;

-- As in 0005, but an operation that is cancelled or has a stored rejection cannot succeed.
create or replace function :schema.job_resolve(
  p_id uuid, p_token uuid, p_state :schema.operation_state, p_not_applied boolean, p_outcome_version int, p_outcome text,
  p_retention_ms bigint, p_response bytea, p_response_ms bigint, p_actor text, p_reason text
) returns text language plpgsql volatile set lock_timeout = '2s' as $job_resolve$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'notFound';
  end if;
  if v_job.state in ('succeeded', 'rejected') then
    return 'decided';
  end if;
  if v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  end if;
  if p_state = 'succeeded' and (v_job.kind_version < 0
      or exists (select from :schema.step where operation_id = p_id and name = '#rejected')) then
    return 'decided';
  end if;
  update :schema.operation set state = p_state, token = p_token, not_applied = p_not_applied,
      outcome_version = p_outcome_version, outcome = p_outcome, response = p_response,
      response_expires_at = pg_catalog.clock_timestamp() + p_response_ms * interval '1 millisecond',
      expires_at = pg_catalog.clock_timestamp() + p_retention_ms * interval '1 millisecond',
      lease_until = null, due_at = null, payload = null, reason = null, resolved = null
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event, detail)
    values (p_id, v_job.fence, 'resolved', case when p_not_applied then 'notApplied' else p_state::text end);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'operation.resolve', p_id::text, p_reason, pg_catalog.json_build_object(
      'outcome', p_state, 'notApplied', coalesce(p_not_applied, false), 'operation', v_job.state,
      'claims', v_job.claims, 'failures', v_job.failures, 'reason', v_job.reason)::text);
  return 'resolved';
end
$job_resolve$;
