-- 0048_claim_behind.sql (postgres)
-- why:        the statement that locks each claimed job started a subquery that few jobs need.
-- lock:       none on tables.
-- compatible: yes, the function gives the same answers.

-- Looks for the lease of an earlier run only if the job has one.
create or replace function :schema.job_claim(
  p_kind text[], p_version integer[], p_lease_ms bigint[], p_claims_max integer[], p_may_ahead boolean[],
  p_limit integer, p_ahead integer, p_ahead_bytes_max integer, p_spares_last boolean, p_floor timestamptz, p_ceiling timestamptz,
  p_head_start_ms bigint[] default null, p_limit_of integer[] default null,
  p_limited text[] default null, p_every_ms float8[] default null, p_concurrency integer[] default null
) returns table (
  r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz, r_next_due_at timestamptz, r_has_spared boolean,
  r_entries bigint, r_turn_at timestamptz, r_limited_since timestamptz
) language plpgsql volatile
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $job_claim$
declare
  -- A variable can bound an index scan. A volatile function cannot.
  v_now timestamptz := pg_catalog.clock_timestamp();
  -- Other workers may have locked the oldest jobs.
  v_among integer := p_limit * 8 + p_ahead * 2;
  v_taken integer := 0;
  v_candidate record;
  v_found record;
  v_is_ahead boolean;
  v_until timestamptz;
  v_checked record;
  v_name text;
  v_due_at timestamptz;
  v_allowed record;
  -- By the place of the limit.
  v_room integer[];
  v_opens_at timestamptz[];
  -- The claimed jobs that have a limit, and its place.
  v_ids uuid[];
  v_ids_of integer[];
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(r_job)::text || '_due');
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  -- One statement, because an idle poll pays for each.
  select array(select name from :schema.control where part = 'kind' and paused_until > v_now) as paused,
    :schema.sees_operations(), :schema.replan_if_grown(pg_catalog.pg_typeof(r_job)::text::regclass)
  into v_checked;
  r_has_spared := false;
  foreach v_name in array v_checked.paused loop
    p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, v_name, null), 'finish:' || v_name, null);
  end loop;
  if p_limited is not null then
    for v_of in 1 .. pg_catalog.cardinality(p_limited) loop
      select pg_catalog.min((
        select job.due_at from :schema.operation job
        where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_ceiling
        order by job.due_at limit 1)) into v_due_at
      from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place;
      r_limited_since := least(r_limited_since, v_due_at);
      v_room[v_of] := 0;
      -- An idle worker locks nothing.
      if v_due_at <= v_now then
        v_allowed := :schema.job_allowance(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of], v_now);
        v_room[v_of] := v_allowed.r_room;
        v_due_at := v_allowed.r_opens_at;
        r_turn_at := least(r_turn_at, nullif(v_due_at, v_now));
      end if;
      v_opens_at[v_of] := v_due_at;
    end loop;
  end if;
  for v_candidate in
    select oldest.id, oldest.behind, sent.*, p_limit_of[place] as limit_of
    from unnest(p_kind, p_version, p_lease_ms, p_claims_max, p_may_ahead) with ordinality
      as sent (kind, version, lease_ms, claims_max, may_ahead, place)
    cross join lateral (
      select job.id, job.due_at, job.behind from :schema.operation job
      where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and v_now
      order by job.due_at limit v_among
    ) oldest
    where v_room[p_limit_of[place]] is distinct from 0
    order by coalesce(oldest.due_at - p_head_start_ms[place] * interval '1 millisecond', oldest.due_at)
    -- The backlog of a limited kind must not hide the other kinds.
    limit case when p_limited is null then v_among end
  loop
    exit when v_taken = p_limit + p_ahead;
    continue when v_room[v_candidate.limit_of] = 0;
    if v_candidate.behind is not null then
      continue when (select earlier.lease_until > v_now from :schema.operation earlier where earlier.id = v_candidate.behind);
    end if;
    v_is_ahead := v_taken >= p_limit;
    select job.claims, job.due_at,
      v_is_ahead and v_candidate.may_ahead and job.fence = 0 and pg_catalog.octet_length(job.payload) <= p_ahead_bytes_max
        -- A start with `latest` would often have to wait for the worker.
        and (select false from :schema.job_latest latest where latest.job = job.id limit 1) is null as may_ahead
    into v_found
    from :schema.operation job
    where job.id = v_candidate.id and (
      job.state in ('processing', 'unknown') and job.kind = v_candidate.kind and job.kind_version = v_candidate.version
      and job.due_at <= v_now and (job.lease_until is null or job.lease_until <= v_now)
    ) is true
    for no key update of job skip locked;
    continue when not found;
    if p_spares_last and v_found.claims > 0 and v_found.claims = v_candidate.claims_max - 1 then
      r_has_spared := true;
      -- If the next job took the turn, the claim for this one would never find room.
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := 0;
      end if;
      continue;
    end if;
    -- Later jobs must not overtake this one, which waits for a free slot.
    exit when v_is_ahead and v_found.may_ahead is not true;
    v_taken := v_taken + 1;
    if v_found.claims >= v_candidate.claims_max then
      update :schema.operation job set state = 'parked', lease_until = null, due_at = null, reason = 'claims', resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      insert into :schema.job_event (operation_id, fence, event, detail) values (r_job.id, r_job.fence, 'parked', 'claims');
    else
      v_until := pg_catalog.clock_timestamp() + v_candidate.lease_ms * interval '1 millisecond';
      update :schema.operation job set state = 'processing', token = pg_catalog.gen_random_uuid(), fence = job.fence + 1,
          claims = job.claims + (not v_is_ahead)::integer, lease_until = v_until, due_at = v_until, resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := v_room[v_candidate.limit_of] - 1;
        v_ids := v_ids || v_candidate.id;
        v_ids_of := v_ids_of || v_candidate.limit_of;
      end if;
      -- The first claim is not a takeover.
      if r_job.fence > 1 then
        insert into :schema.job_event (operation_id, fence, event) values (r_job.id, r_job.fence, 'takenOver');
      end if;
    end if;
    r_lease_ms := v_candidate.lease_ms;
    r_was_due_at := case when v_is_ahead then v_found.due_at end;
    return next;
  end loop;
  r_job := null;
  if p_limited is not null then
    for v_of in 1 .. pg_catalog.cardinality(p_limited) loop
      if v_of = any(v_ids_of) then
        v_opens_at[v_of] := :schema.job_use_limit(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of], v_now,
          array(select v_ids[place] from pg_catalog.unnest(pg_catalog.array_positions(v_ids_of, v_of)) place),
          array(select distinct p_version[place] from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place));
      end if;
      r_next_due_at := least(r_next_due_at, v_opens_at[v_of]);
      p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, p_limited[v_of], null), 'finish:' || p_limited[v_of], null);
    end loop;
  end if;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select least(r_next_due_at, pg_catalog.min(waiting.due_at)) into r_next_due_at
  from unnest(p_kind, p_version) as sent (kind, version)
  cross join lateral (
    select job.due_at from :schema.operation job
    where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and p_ceiling
    order by job.due_at limit 1
  ) waiting;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  return next;
end
$job_claim$;
