-- 0054_job_batches.sql (postgres)
-- why:        each job needed a transaction, a step and an outcome of its own.
-- lock:       none; it adds two functions.
-- compatible: yes, the previous release does not call them.

-- Claims up to p_limit further jobs for a batch, as `claimAlong` of src/contracts/store/job/job-store.ts describes.
-- It has the settings of job_claim, for the same reason.
create function :schema.job_claim_along(p_kind text, p_version integer, p_token uuid, p_lease_ms bigint, p_limit integer,
    p_bytes_max integer, p_floor timestamptz)
  returns table (r_id uuid, r_scope text, r_payload text, r_trace text)
  language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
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
  returning job.id, job.scope, job.payload, job.trace;
end
$$;

-- Completes the jobs of a batch in its transaction, and raises EO008 unless all of them are still held.
-- It may wait for a renewal. It gives up long before a deadlock with a transaction that cancels several of these jobs.
create function :schema.job_seal_batch(p_xid text, p_retention_ms bigint, p_id uuid[], p_token uuid[], p_outcome_version smallint[],
    p_outcome text[])
  returns void
  language plpgsql
  set lock_timeout = '100ms'
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_count integer;
begin
  if p_xid is not null and pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    raise exception 'transaction ended' using errcode = 'EO004';
  end if;
  update :schema.operation job
  set state = 'succeeded', outcome = given.outcome, outcome_version = coalesce(given.version, p_outcome_version[1]),
    expires_at = v_now + p_retention_ms * interval '1 millisecond',
    lease_until = null, due_at = null, payload = null, reason = null, resolved = null
  from unnest(p_id, p_token, p_outcome_version, p_outcome) as given (id, token, version, outcome)
  where job.id = given.id
    and (job.token = coalesce(given.token, p_token[1]) and job.fence = 1 and job.state = 'processing' and job.lease_until > v_now) is true;
  get diagnostics v_count = row_count;
  if v_count < pg_catalog.cardinality(p_id) then
    raise exception 'lease lost' using errcode = 'EO008';
  end if;
end
$$;
