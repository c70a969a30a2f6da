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
