-- Operators' acts that can be undone.

-- Answers like job_redrive, or needsRetry, alreadyDue.
create or replace function :schema.repair_redrive(p_id uuid, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  select * into v_job from :schema.operation where id = p_id and expires_at = 'infinity' for no key update;
  if not found then
    return 'notFound';
  elsif v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  elsif v_job.kind is null and v_job.state <> 'parked' then
    return 'needsRetry';
  elsif v_job.state = 'processing' and v_job.due_at <= pg_catalog.clock_timestamp() and v_job.claims = 0 and v_job.failures = 0 then
    return 'alreadyDue';
  end if;
  perform :schema.job_redrive(p_id, p_actor, p_reason);
  insert into :schema.undo (act, subject, former)
    select 'operation.redrive', p_id::text, :schema.undo_state(v_job, pg_catalog.max(seq))
    from :schema.job_event where operation_id = p_id;
  return 'redriven';
end
$function$;

-- Answers like job_resolve, or openCall.
create or replace function :schema.repair_resolve(p_id uuid, p_token uuid, p_state :schema.operation_state,
    p_not_applied boolean, p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_despite_calls boolean,
    p_final boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
  v_answer text;
begin
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'notFound';
  elsif v_job.expires_at < 'infinity' then
    return 'decided';
  elsif v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  elsif not p_despite_calls and exists (select from :schema.step where operation_id = p_id and delivery is not null
      and (state = 'unknown' or state = 'intended' and looks < 32767 or state = 'done' and result_version = 0)) then
    return 'openCall';
  end if;
  v_answer := :schema.job_resolve(
    p_id, p_token, p_state, p_not_applied, p_outcome_version, p_outcome, p_retention_ms, null, null, p_actor, p_reason);
  if v_answer = 'resolved' and not p_final then
    update :schema.operation set state = 'parked', not_applied = p_not_applied, payload = v_job.payload where id = p_id;
    insert into :schema.undo (act, subject, former)
      select 'operation.resolve', p_id::text,
        :schema.undo_state(v_job, pg_catalog.max(seq)) || pg_catalog.jsonb_build_object('token', p_token)
      from :schema.job_event where operation_id = p_id;
  end if;
  return v_answer;
end
$function$;

-- A provisional outcome is stored in a parked row, which is marked by not_applied being true or false. No release returns
-- the outcome of a parked row. A reader has to commit the final state first, so the row's lock decides between it and undo.
-- This trigger stops earlier releases from redriving such a row, or storing a proof in it.
-- It reads the history, because job_resolve has already overwritten the operation's row when the trigger runs.
create or replace function :schema.provisional_keep()
  returns trigger
  language plpgsql
as $function$
begin
  if (select event = 'resolved' and detail in ('succeeded', 'rejected', 'notApplied') from :schema.job_event
      where operation_id = new.operation_id and event <> 'unaccounted' order by seq desc limit 1) then
    raise exception 'an operator has resolved this operation with a newer release of effectively-once' using errcode = 'EO013';
  end if;
  return new;
end
$function$;

-- Changes with each claim, step, proof and act, and with the number of rows that a person has accepted for a call, but not
-- with the renewal of a lease. Null if there is no such operation.
create or replace function :schema.operation_version(p_id uuid)
  returns text
  language sql
  stable
as $function$
  select pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(row(
    job.token, job.fence, job.state,
    (select pg_catalog.max(seq) from :schema.job_event where operation_id = p_id),
    array(select row(name, state, attempts, looks, key_generation, accounted_rows)::text
      from :schema.step where operation_id = p_id order by name)
  )::text, 'UTF8')), 'hex'), 12)
  from :schema.operation job
  where job.id = p_id
$function$;

-- Locks the operation, and fails the calling statement like a held lock unless the operation has this version. A function,
-- because only a statement that begins behind the row's lock sees a step that was committing.
create or replace function :schema.require_version(p_id uuid, p_version text)
  returns boolean
  language plpgsql
  set lock_timeout to '2s'
as $function$
begin
  perform from :schema.operation where id = p_id for no key update;
  if :schema.operation_version(p_id) is distinct from p_version then
    raise exception 'the operation has changed' using errcode = 'lock_not_available';
  end if;
  return true;
end
$function$;
