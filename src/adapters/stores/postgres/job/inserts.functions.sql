-- Storing and replacing jobs.

-- Stores a job in the caller's own transaction, in one write with its digests, trace, starter, retention and family, and
-- passes on the doubt of the starter. Every kind of attempt takes or asks for the key's lock. A transaction that holds it
-- may or may not commit, so it is not known yet whether the job exists (B27).
-- Takes no predicate lock, which would fail SERIALIZABLE transactions with unrelated keys.
-- Answers stored, exists, busy, ended (it is not the transaction that asked for p_xid).
create or replace function :schema.job_enqueue(p_xid text, p_id uuid, p_key_lock bigint,
    p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text,
    p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint, p_causes text,
    p_parent uuid, p_parent_start_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    return 'ended';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  if pg_catalog.current_setting('transaction_isolation') = 'serializable' then
    select expires_at into v_expires_at from :schema.operation_find(p_id, true);
  else
    select expires_at into v_expires_at from :schema.operation where id = p_id;
  end if;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'exists';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  if p_parent is not null and p_parent::text is distinct from p_started_by then
    p_causes := pg_catalog.concat_ws(' ', p_causes, (select causes from :schema.operation_find(p_parent, false)));
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by,
    retention_ms, causes, parent, parent_start_ms)
  values (p_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint,
    p_scope, 0, 'infinity', 0,
    case when p_kind is not null then pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond' end,
    0, 0, p_kind, p_version, p_payload, p_member_digests, p_trace, p_started_by, p_retention_ms, p_causes, p_parent,
    p_parent_start_ms)
  on conflict (id) do nothing;
  if not found then
    return 'exists';
  end if;
  if :schema.doubt_is_used() then
    perform :schema.job_inherit_doubt(p_id, p_started_by);
  end if;
  return 'stored';
end
$function$;

-- Adds the digests, trace, starter, retention and causes to the job that another function has just written with p_token,
-- passes on the doubt of the starter, and returns that function's answer.
-- The statement that called it cannot see the new row; a volatile function can.
create or replace function :schema.job_keep_start(p_answer text, p_id uuid, p_token uuid,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint, p_causes text)
  returns text
  language plpgsql
as $function$
declare
  v_id uuid;
begin
  if p_answer in ('started', 'replaced') then
    update :schema.operation
      set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace),
        started_by = coalesce(p_started_by, started_by), retention_ms = coalesce(p_retention_ms, retention_ms),
        causes = coalesce(p_causes, causes)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token
      returning id into v_id;
    if v_id is not null then
      perform :schema.job_inherit_doubt(v_id, p_started_by);
    end if;
  end if;
  return p_answer;
end
$function$;

-- Passes the answer of a start on, and gives the job that it has stored its line (./turns.functions.sql), its early compensation and
-- its head start. A replaced job is due p_delay_max_ms after its first start at the latest.
create or replace function :schema.job_keep_options(p_answer text, p_id uuid, p_token uuid, p_has_line boolean,
    p_compensates_early boolean, p_head_start_ms bigint, p_delay_max_ms bigint)
  returns text
  language plpgsql
as $function$
begin
  if p_delay_max_ms is not null and p_answer = 'replaced' then
    update :schema.operation set due_at = created_at + p_delay_max_ms * interval '1 millisecond'
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token
        and (due_at > created_at + p_delay_max_ms * interval '1 millisecond') is true;
  end if;
  if (p_has_line or p_compensates_early or p_head_start_ms is not null) and p_answer in ('stored', 'started', 'replaced') then
    update :schema.operation set compensates_early = p_compensates_early, head_start_ms = p_head_start_ms,
        lined_at = case when p_has_line then case when due_at <= pg_catalog.clock_timestamp() then due_at else '-infinity' end end
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$function$;

-- The form that release 0.7.0 calls.
create or replace function :schema.job_keep_options(p_answer text, p_id uuid, p_token uuid, p_has_line boolean,
    p_compensates_early boolean)
  returns text
  language plpgsql
as $function$
begin
  return :schema.job_keep_options(p_answer, p_id, p_token, p_has_line, p_compensates_early, null, null);
end
$function$;

-- Gives a job that nobody has claimed yet new content. p_delay_ms null: it stays due when it was. The lock of the key is
-- taken as by job_enqueue. Answers replaced, started (it was claimed before, is cancelled or finished, or is another kind's),
-- missing, busy.
create or replace function :schema.job_replace(p_id uuid, p_key_lock bigint, p_token uuid,
    p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text, p_fingerprint bytea,
    p_kind text, p_version integer, p_payload text, p_delay_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'missing';
  end if;
  if v_job.state <> 'processing' or v_job.fence <> 0 or v_job.kind_version < 0 or v_job.kind is distinct from p_kind then
    return 'started';
  end if;
  update :schema.operation set token = p_token, fingerprint_mode = p_fingerprint_mode,
      fingerprint_key = p_fingerprint_key, fingerprint = p_fingerprint, kind_version = p_version, payload = p_payload,
      due_at = coalesce(pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond', due_at), compensates_early = null,
      head_start_ms = null
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event) values (p_id, 0, 'replaced');
  return 'replaced';
end
$function$;

-- What is wanted now is done after this call: a job that nobody has claimed gets it, and behind any other one a new job is
-- stored, under p_id where p_series is taken. p_wait: for another transaction that decides about the same key.
-- Answers started, replaced, busy, other (the key is another kind's).
create or replace function :schema.job_want_latest(p_series uuid, p_key_lock bigint,
    p_wait boolean, p_id uuid, p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode,
    p_fingerprint_key text, p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text,
    p_delay_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
  v_id uuid := p_series;
  v_due_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if p_wait then
    perform pg_catalog.pg_advisory_xact_lock(p_key_lock);
  elsif not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  v_due_at := pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond';
  select * into v_job from :schema.operation
    where id = coalesce((select job from :schema.job_latest where series = p_series), p_series)
      and expires_at > pg_catalog.clock_timestamp()
    for no key update;
  if v_job.kind is distinct from p_kind and v_job.id is not null then
    return 'other';
  end if;
  if v_job.state = 'processing' and v_job.fence = 0 and v_job.kind_version > 0 then
    update :schema.operation set token = p_token, fingerprint_mode = p_fingerprint_mode,
        fingerprint_key = p_fingerprint_key, fingerprint = p_fingerprint, kind_version = p_version, payload = p_payload,
        due_at = v_due_at, compensates_early = null, head_start_ms = null
      where id = v_job.id;
    insert into :schema.job_event (operation_id, fence, event) values (v_job.id, 0, 'replaced');
    return 'replaced';
  end if;
  delete from :schema.operation where id = p_series and expires_at <= pg_catalog.clock_timestamp();
  if exists (select from :schema.operation where id = p_series) then
    v_id := p_id;
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, behind)
  values (v_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint, p_scope, 0, 'infinity', 0,
    v_due_at, 0, 0, p_kind, p_version, p_payload,
    case when v_job.state not in ('succeeded', 'rejected') then v_job.id end);
  insert into :schema.job_latest (series, job) values (p_series, v_id)
    on conflict (series) do update set job = excluded.job;
  return 'started';
end
$function$;

-- Keeps the earlier runs of a key when a new one becomes the latest.
create or replace function :schema.job_latest_moved()
  returns trigger
  language plpgsql
as $function$
begin
  new.earlier := :schema.job_runs(old.series);
  return new;
end
$function$;
