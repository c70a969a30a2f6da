-- The list of refused jobs.

-- Answers as `rerun` in src/contracts/store/effect/refused-work.ts, and copies the family to the new run.
-- The key's lock keeps a start with `latest` out.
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

-- The runs of a key share the first 56 bits of their ids.
create or replace function :schema.job_has_newer_run(p_id uuid)
  returns boolean
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  return exists (
    select from :schema.operation run, :schema.operation job
    where job.id = p_id and run.scope = job.scope and run.created_at > job.created_at
      and run.id between (pg_catalog.left(p_id::text, 16) || '00-0000-000000000000')::uuid
        and (pg_catalog.left(p_id::text, 16) || 'ff-ffff-ffffffffffff')::uuid);
end
$function$;

-- Takes a job off the list of refused ones. Listed calls still need its payload. p_actor null: not audited.
create or replace function :schema.job_unlist(p_id uuid, p_actor text, p_reason text)
  returns boolean
  language plpgsql
  set lock_timeout to '2s'
  set enable_seqscan to 'off'
as $function$
begin
  update :schema.operation set refused = null, refused_at = null, reason = null,
      payload = case when exists (select from :schema.unaccounted where operation_id = p_id) then payload end
    where id = p_id and refused is not null;
  if not found then
    return false;
  end if;
  if p_actor is not null then
    insert into :schema.audit (actor, act, subject, reason) values (p_actor, 'operation.close', p_id::text, p_reason);
  end if;
  return true;
end
$function$;

-- A newer run has the last word, also after a purge has removed it.
create or replace function :schema.job_unlist_outdated()
  returns trigger
  language plpgsql
as $function$
begin
  perform :schema.job_unlist(coalesce(old.job, new.series), null, null);
  return null;
end
$function$;
