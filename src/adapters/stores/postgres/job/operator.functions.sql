-- Operators' questions about jobs, and their acts.

-- The oldest due job of each kind and version, and a last row without a kind, which has the dead index entries that were read.
-- A full look jumps through the index from one kind and version to the next. With p_floor_ms it asks only for the given ones,
-- because a jump lands on the oldest entry.
create or replace function :schema.job_overdue(p_floor_ms double precision, p_kind text[],
    p_version integer[])
  returns table(r_kind text, r_version integer, r_due_at timestamptz, r_entries bigint)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.operation)::text || '_due');
  v_entries bigint := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  v_floor timestamptz := pg_catalog.to_timestamp(p_floor_ms / 1000);
  v_now timestamptz := pg_catalog.clock_timestamp();
begin
  if v_floor is null then
    select kind, kind_version, due_at into r_kind, r_version, r_due_at
    from :schema.operation where due_at is not null
    order by kind, kind_version, due_at limit 1;
    while r_kind is not null loop
      v_entries := v_entries + 1;
      if r_due_at <= v_now then
        return next;
      end if;
      select kind, kind_version, due_at into r_kind, r_version, r_due_at
      from :schema.operation where due_at is not null and (kind, kind_version) > (r_kind, r_version)
      order by kind, kind_version, due_at limit 1;
    end loop;
  else
    return query
      select sent.kind, sent.version, oldest.due_at, null::bigint
      from unnest(p_kind, p_version) as sent (kind, version), lateral (
        select job.due_at from :schema.operation job
        where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between v_floor and v_now
        order by job.due_at limit 1
      ) oldest;
  end if;
  return query select null::text, null::integer, v_now, pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - v_entries;
end
$function$;

-- Makes an unfinished operation that nobody holds due, with nothing counted. Answers redriven, notFound, busy.
create or replace function :schema.job_redrive(p_id uuid, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and state in ('processing', 'unknown', 'parked') for no key update;
  if not found then
    return 'notFound';
  end if;
  if v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  end if;
  update :schema.operation set state = 'processing', claims = 0, failures = 0, lease_until = null,
      due_at = case when kind is not null then pg_catalog.clock_timestamp() end
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event, detail) values (p_id, v_job.fence, 'redriven', p_reason);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'operation.redrive', p_id::text, p_reason, pg_catalog.json_build_object(
      'operation', v_job.state, 'claims', v_job.claims, 'failures', v_job.failures, 'reason', v_job.reason)::text);
  return 'redriven';
end
$function$;

-- Attaches an outcome to an unfinished operation that no owner holds. An operation that is cancelled or has a stored
-- rejection cannot succeed. Answers resolved, decided, notFound, busy.
create or replace function :schema.job_resolve(p_id uuid, p_token uuid, p_state :schema.operation_state,
    p_not_applied boolean, p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_response bytea,
    p_response_ms bigint, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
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
$function$;

-- A person has accounted for what has happened with this key. Answers accounted, notFound.
create or replace function :schema.effect_account(p_provider_key text, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_subject text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  with accounted as (
    update :schema.unaccounted set accounted_at = pg_catalog.clock_timestamp()
      where provider_key = p_provider_key and accounted_at is null returning operation_id || '/' || name as subject
  )
  select pg_catalog.min(subject) into v_subject from accounted;
  if v_subject is null then
    return 'notFound';
  end if;
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'effect.account', v_subject, p_reason,
      pg_catalog.json_build_object('providerKey', p_provider_key)::text);
  return 'accounted';
end
$function$;
