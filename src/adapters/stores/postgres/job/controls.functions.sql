-- Pauses and limits of kinds.

-- Null without a kind. A subquery in its place would open the table for those operations too.
create or replace function :schema.job_is_paused(p_kind text)
  returns boolean
  language plpgsql
  stable strict
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
as $function$
begin
  return exists (select from :schema.control where part = 'kind' and name = p_kind and paused_until > pg_catalog.now());
end
$function$;

-- `allowance` of src/domain/claim/limits.ts, with its constants. If there is room, the control is locked.
-- r_opens_at is null while long jobs take all places. r_running has the jobs that take a place, and r_lines their lines.
create or replace function :schema.job_allowance(p_name text, p_every_ms double precision,
    p_concurrency integer, p_now timestamptz, out r_room integer, out r_opens_at timestamptz, out r_running uuid[],
    out r_lines bigint[])
  returns record
  language plpgsql
as $function$
declare
  v_next_at timestamptz;
  v_turn_ms double precision;
  v_running uuid[];
begin
  select next_at, turn_ms into v_next_at, v_turn_ms from :schema.control where part = 'kind' and name = p_name;
  if not found then
    insert into :schema.control (part, name) values ('kind', p_name) on conflict do nothing;
  elsif v_turn_ms > p_every_ms and v_next_at > p_now + interval '3 seconds' then
    -- `afterFasterRate`.
    update :schema.control set next_at = greatest(next_at - (turn_ms - p_every_ms) * interval '1 millisecond', held_until), turn_ms = p_every_ms
    where part = 'kind' and name = (
      select name from :schema.control where part = 'kind' and name = p_name and turn_ms > p_every_ms for no key update skip locked);
  end if;
  r_room := 0;
  r_opens_at := greatest(v_next_at, p_now + interval '10 milliseconds');
  select next_at, running into v_next_at, v_running
  from :schema.control where part = 'kind' and name = p_name and (next_at > p_now) is not true
  for no key update skip locked;
  if not found then
    return;
  end if;
  -- A statement of its own, so that it sees the leases of the claim that held the lock before.
  select coalesce(pg_catalog.array_agg(id), '{}'), coalesce(pg_catalog.array_agg(:schema.job_line(scope, true)), '{}')
  into r_running, r_lines
  from :schema.operation where id = any(v_running) and (lease_until > p_now) is true;
  r_room := greatest(0, least(coalesce(p_concurrency - pg_catalog.cardinality(r_running), 2147483647),
    pg_catalog.floor(extract(epoch from least(p_now - v_next_at, interval '40 milliseconds')) * 1000 / nullif(p_every_ms, 0)) + 1));
  r_opens_at := case when r_room > 0 then p_now when v_next_at > p_now - interval '3 seconds' then p_now + interval '500 milliseconds' end;
end
$function$;
