-- 0057_job_family.sql (postgres)
-- why:        cancel, purge, erase and the timeline did not know the jobs that a job had caused.
-- lock:       ACCESS EXCLUSIVE on operation, catalog only.
-- compatible: yes, the previous release ignores the columns. Its workers run the children of a cancelled parent until that cancels
--             them, and its purge spares no child.

-- The members of Family in src/contracts/store/job/family.ts. Null if no work has started the job, or an earlier release has.
alter table :schema.operation
  add column causes text,
  add column parent uuid,
  add column parent_start_ms bigint;

-- A role that may read the state of an operation by a grant on that column needs these for `list`.
do $grants$
declare
  v_role text;
begin
  for v_role in
    select distinct case when granted.grantee = 0 then 'public' else granted.grantee::regrole::text end
    from pg_catalog.pg_attribute, pg_catalog.aclexplode(attacl) granted
    where attrelid = ':schema.operation'::regclass and attname = 'state' and granted.privilege_type = 'SELECT'
  loop
    execute pg_catalog.format('grant select (parent_start_ms) on %s to %s', ':schema.operation'::regclass, v_role);
  end loop;
end
$grants$;

-- Also stores the family.
create function :schema.job_enqueue(p_xid text, p_id uuid, p_key_lock bigint,
    p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text,
    p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint,
    p_causes text, p_parent uuid, p_parent_start_ms bigint)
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
  -- The table has no page before the first restore, and its size costs less than a look-up.
  if p_started_by is not null and pg_catalog.pg_relation_size(':schema.doubt'::regclass) > 0 then
    perform :schema.job_inherit_doubt(p_id, p_started_by);
  end if;
  return 'stored';
end
$function$;

-- Also stores the causes.
create function :schema.job_keep_start(p_answer text, p_id uuid, p_token uuid,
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
    if v_id is not null and p_started_by is not null then
      perform :schema.job_inherit_doubt(v_id, p_started_by);
    end if;
  end if;
  return p_answer;
end
$function$;

-- Also copies the family.
create or replace function :schema.job_rerun(p_id uuid, p_run uuid, p_series uuid,
    p_key_lock bigint, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and refused <> 'half-done' and payload is not null for no key update;
  if not found then
    return 'notFound';
  elsif :schema.job_has_newer_run(p_id) then
    return 'outdated';
  end if;
  update :schema.operation set rerun = p_run, expires_at = pg_catalog.clock_timestamp() + (expires_at - refused_at)
    where id = p_id;
  perform :schema.job_unlist(p_id, null, null);
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by,
    retention_ms, causes, parent, parent_start_ms)
  values (p_run, pg_catalog.gen_random_uuid(), 'processing', v_job.fingerprint_mode, v_job.fingerprint_key, v_job.fingerprint,
    v_job.scope, 0, 'infinity', 0, pg_catalog.clock_timestamp(), 0, 0, v_job.kind, v_job.kind_version, v_job.payload,
    v_job.member_digests, v_job.trace, v_job.started_by, v_job.retention_ms, v_job.causes, v_job.parent, v_job.parent_start_ms);
  insert into :schema.job_latest (series, job) values (p_series, p_run) on conflict (series) do update set job = excluded.job;
  insert into :schema.job_event (operation_id, fence, event, detail) values (p_run, 0, 'redriven', p_reason);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'operation.rerun', p_id::text, p_reason, pg_catalog.json_build_object('run', p_run)::text);
  return 'redriven';
end
$function$;

drop function :schema.job_claim_along(text, integer, uuid, bigint, integer, integer, timestamptz);

-- Claims up to p_limit further jobs for a batch, as `claimAlong` of src/contracts/store/job/job-store.ts describes.
-- It has the settings of job_claim, for the same reason.
create function :schema.job_claim_along(p_kind text, p_version integer,
    p_token uuid, p_lease_ms bigint, p_limit integer, p_bytes_max integer, p_floor timestamptz)
  returns table(r_id uuid, r_scope text, r_payload text, r_trace text, r_causes text, r_parent uuid, r_parent_start_ms bigint)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set jit to 'off'
as $function$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_until timestamptz := v_now + p_lease_ms * interval '1 millisecond';
begin
  -- The update does not see a row that has changed since this statement began, and leaves it to the next claim.
  return query
  update :schema.operation job
  set token = p_token, fence = 1, claims = 1, lease_until = v_until, due_at = v_until, resolved = null
  where job.ctid = any(array(
    select free.ctid
    from (
      select ctid from :schema.operation
      where kind = p_kind and kind_version = p_version and due_at between p_floor and v_now
      -- Other workers may have locked the oldest jobs.
      order by due_at limit p_limit + 2000
    ) oldest
    cross join lateral (
      select one.ctid from :schema.operation one
      where one.ctid = oldest.ctid
        and (one.fence = 0 and one.state = 'processing' and one.behind is null and one.due_at <= v_now
          and pg_catalog.octet_length(one.payload) <= p_bytes_max) is true
        and (select true from :schema.job_latest latest where latest.job = one.id limit 1) is null
        and (select true from :schema.job_latest latest where latest.series = one.id) is null
      for no key update of one skip locked
    ) free
    limit p_limit))
  returning job.id, job.scope, job.payload, job.trace, job.causes, job.parent, job.parent_start_ms;
end
$function$;
