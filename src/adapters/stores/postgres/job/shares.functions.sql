-- The limits that kinds share: the rules of src/domain/claim/shares.ts. The interval of three seconds is TURN_TAKEN_MS.

-- Whether a kind that is not among p_kind has waited longer for this limit than p_since.
create or replace function :schema.job_has_rival(p_name text, p_kind text[], p_since timestamptz, p_now timestamptz)
  returns boolean
  language plpgsql
as $function$
begin
  return exists (
    select from :schema.control
    where part = 'kind' and shares = p_name and waits_since < p_since and shared_at > p_now - interval '3 seconds'
      and (paused_until > p_now) is not true and pg_catalog.array_position(p_kind, name) is null);
end
$function$;

-- Copies the next turn and the hold of a limit to the controls of the kinds at p_places, and stores since when each waits.
-- A control that is less than a second behind stays as it is, so most polls write nothing.
create or replace function :schema.job_share(p_name text, p_kind text[], p_version integer[], p_head_start_ms bigint[],
    p_places integer[], p_waits boolean, p_floor timestamptz, p_now timestamptz)
  returns void
  language plpgsql
as $function$
declare
  v_limit :schema.control;
  v_own :schema.control;
  v_share record;
  v_since timestamptz;
  v_has_new_hold boolean;
begin
  select * into v_limit from :schema.control where part = 'kind' and name = p_name;
  if not found then
    return;
  end if;
  for v_share in
    select pg_catalog.replace(p_kind[place], 'finish:', '') as kind, pg_catalog.array_agg(distinct p_version[place]) as versions,
      pg_catalog.min(least((
        select job.due_at from :schema.operation job
        where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_now
        order by job.due_at limit 1
      ), case when (select :schema.job_has_overtaking(p_floor))
        then (select r_rank from :schema.job_overtaking(p_kind[place], p_version[place], 0, 1, 1, p_floor, p_now)) end
      ) - p_head_start_ms[place] * interval '1 millisecond') as since
    from pg_catalog.unnest(p_places) place
    where p_kind[place] is not null
    group by 1 order by 1
  loop
    select * into v_own from :schema.control where part = 'kind' and name = v_share.kind;
    v_since := case when p_waits then v_share.since end;
    v_has_new_hold := (v_limit.held_until > greatest(v_own.held_until, p_now)) is true;
    continue when v_own.waits_since is not distinct from v_since and not v_has_new_hold and (v_share.since is null
      or v_own.shared_at > p_now - interval '1 second' and v_own.next_at > v_limit.next_at - interval '1 second');
    if v_own.name is null then
      insert into :schema.control (part, name) values ('kind', v_share.kind) on conflict do nothing;
    end if;
    perform from :schema.control where part = 'kind' and name = v_share.kind for no key update skip locked;
    continue when not found;
    update :schema.control
    set shares = p_name, shared_at = p_now, waits_since = v_since, versions = v_share.versions, turn_ms = v_limit.turn_ms,
      next_at = greatest(next_at, v_limit.next_at, p_now),
      held_until = case when v_has_new_hold then v_limit.held_until else held_until end,
      held_by = case when v_has_new_hold then v_limit.held_by else held_by end,
      held_for = case when v_has_new_hold then v_limit.held_for else held_for end
    where part = 'kind' and name = v_share.kind;
  end loop;
end
$function$;
