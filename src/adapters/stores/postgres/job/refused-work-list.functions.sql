-- The list of refused jobs.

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
