-- 0025_job_claim.sql (postgres)
-- why:        each claim of jobs was planned anew, and read all delayed jobs. Workers also claim ahead of need.
-- lock:       none on existing objects; functions only.
-- compatible: yes. To the previous release a job that is claimed ahead is one that runs.

-- A session keeps its plans until the next ANALYZE. Those for a nearly empty table scan all of it for each job, and so does the
-- check of a foreign key, which no statement can influence. So a session plans anew after the table has grown sixteenfold.
create function :schema.replan_if_grown(p_table regclass) returns void language plpgsql volatile as $replan$
declare
  v_name text := 'effectively_once.size_of_' || p_table::oid;
  v_digits text := pg_catalog.length(pg_catalog.to_hex(pg_catalog.pg_relation_size(p_table)));
begin
  if pg_catalog.current_setting(v_name, true) is distinct from v_digits then
    discard plans;
    perform pg_catalog.set_config(v_name, v_digits, false);
  end if;
end
$replan$;

-- Claims p_limit due jobs, oldest first, and then up to p_ahead of the following ones without counting the claim
-- (src/contracts/store/job-ahead.ts). Returns a row for each claimed or parked job, and a last row without a job.
--
-- A function for the sake of its settings: its plans are made once, and stay right if the table was empty at that time.
-- Each statement has the condition of one index only. `is true` hides the other conditions from the planner.
create function :schema.job_claim(
  p_kind text[], p_version integer[], p_lease_ms bigint[], p_claims_max integer[], p_may_ahead boolean[],
  p_limit integer, p_ahead integer, p_ahead_bytes_max integer, p_spares_last boolean
) returns table (
  r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz, r_next_due_at timestamptz, r_has_spared boolean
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
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  perform :schema.sees_operations(), :schema.replan_if_grown(pg_catalog.pg_typeof(r_job)::text::regclass);
  r_has_spared := false;
  for v_candidate in
    select oldest.id, sent.*
    from unnest(p_kind, p_version, p_lease_ms, p_claims_max, p_may_ahead) as sent (kind, version, lease_ms, claims_max, may_ahead)
    cross join lateral (
      select job.id, job.due_at from :schema.operation job
      where job.kind = sent.kind and job.kind_version = sent.version and job.due_at <= v_now
      order by job.due_at limit v_among
    ) oldest
    order by oldest.due_at limit v_among
  loop
    exit when v_taken = p_limit + p_ahead;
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
      and (job.behind is null
        or (select earlier.lease_until > v_now from :schema.operation earlier where earlier.id = job.behind) is not true)
    ) is true
    for no key update of job skip locked;
    continue when not found;
    if p_spares_last and v_found.claims > 0 and v_found.claims = v_candidate.claims_max - 1 then
      r_has_spared := true;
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
  select pg_catalog.min(waiting.due_at) into r_next_due_at
  from unnest(p_kind, p_version) as sent (kind, version)
  cross join lateral (
    select job.due_at from :schema.operation job
    where job.kind = sent.kind and job.kind_version = sent.version and job.due_at is not null
    order by job.due_at limit 1
  ) waiting;
  return next;
end
$job_claim$;

-- Whether a job is claimed ahead, so that only its worker knows whether it has begun. Every other live lease has a claim.
create function :schema.job_is_ahead(p_id uuid) returns boolean language plpgsql volatile set enable_seqscan = off as $is_ahead$
begin
  return (select claims = 0 and lease_until > pg_catalog.clock_timestamp() from :schema.operation where id = p_id) is true;
end
$is_ahead$;
