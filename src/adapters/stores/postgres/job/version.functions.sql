-- The version of an operation, for `ifVersion`.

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
