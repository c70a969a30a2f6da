-- The runs of one key.

-- The unfinished runs of a key and its newest one, oldest first. An unfinished newest run is last even if the clock was set back.
create or replace function :schema.job_runs(p_series uuid)
  returns uuid[]
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
declare
  v_latest :schema.job_latest;
  v_first uuid := pg_catalog.left(p_series::text, 16) || '00-0000-000000000000';
  v_last uuid := pg_catalog.left(p_series::text, 16) || 'ff-ffff-ffffffffffff';
begin
  select * into v_latest from :schema.job_latest where series = p_series;
  if v_latest.earlier is null then
    v_latest.earlier := array(
      select id from :schema.operation
      where id between v_first and v_last and pg_catalog.substr(id::text, 20, 1) = '0' and state not in ('succeeded', 'rejected'));
  end if;
  return array(
    select id from :schema.operation
    where id = any(v_latest.earlier || p_series || v_latest.job) and (state not in ('succeeded', 'rejected') or id = v_latest.job)
    order by (id = v_latest.job and expires_at = 'infinity') is true, created_at);
end
$function$;

-- Answers as `outdate` in src/contracts/store/job/runs-per-key.ts describes.
create or replace function :schema.job_outdate(p_id uuid, p_if_token uuid, p_replays boolean,
    p_token uuid, p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_by text)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
  v_answer text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'missing';
  elsif v_job.expires_at < 'infinity' then
    return 'decided';
  elsif v_job.token <> p_if_token or v_job.kind_version < 0 or exists (select from :schema.step where operation_id = p_id
      and (name = '#rejected' or state = 'unknown' or state = 'intended' and looks < 32767)) then
    return 'kept';
  end if;
  -- The dry run knows whether the job may have a step, also above READ COMMITTED.
  v_answer := :schema.job_cancel(p_id, null, p_token, p_outcome_version, p_outcome, p_retention_ms, null, null, true, null, null);
  if p_replays and v_answer = 'cancelling' then
    perform :schema.job_cancel(p_id, null, p_token, p_outcome_version, p_outcome, p_retention_ms, null, null, false, null, null);
    update :schema.operation set replaced_by = p_by where id = p_id;
    insert into :schema.job_event (operation_id, fence, event, detail)
      values (p_id, v_job.fence, 'replaced', pg_catalog.left(p_by, 500));
    return 'ended';
  end if;
  -- job_end keeps a parked job.
  if v_job.state = 'parked' then
    update :schema.operation set state = 'processing' where id = p_id;
  end if;
  return :schema.job_end(p_id, p_token, 'rejected', p_outcome_version, p_outcome, p_retention_ms, p_by);
end
$function$;
