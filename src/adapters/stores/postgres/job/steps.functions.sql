-- The transactions of steps, and the triggers of their table.

-- Opens a step's transaction for the owner of a live lease, and returns the transaction's id. It takes no lock: the
-- heartbeat goes on while the step works. The statement that stores the step compares the fence again and holds the
-- operation's row until COMMIT.
--   EO008  the lease is not ours any more          EO005, EO007  as in open
create or replace function :schema.step_gate(p_id uuid, p_token uuid, p_fence bigint, p_timeout_ms text)
  returns text
  language plpgsql
as $function$
declare
  v_xid text := :schema.open(p_timeout_ms);
begin
  perform from :schema.operation
    where id = p_id and token = p_token and fence = p_fence and state = 'processing'
      and lease_until > pg_catalog.clock_timestamp();
  if not found then
    raise exception 'lease lost' using errcode = 'EO008';
  end if;
  return v_xid;
end
$function$;

-- Seals a step's transaction, right before the step is stored: the lease must still be ours, and the row is kept from
-- takeovers until COMMIT. Waits for nothing but single statements of ours (a renewal, a release), which wait for nobody.
-- p_xid null: nothing ran in it so far, so nobody can have ended it.
--   EO004  it is not the transaction that opened          EO008  the lease is not ours any more
create or replace function :schema.step_seal(p_id uuid, p_token uuid, p_fence bigint, p_xid text)
  returns void
  language plpgsql
as $function$
begin
  if p_xid is not null and pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    raise exception 'transaction ended' using errcode = 'EO004';
  end if;
  perform from :schema.operation
    where id = p_id and token = p_token and fence = p_fence and state = 'processing'
      and lease_until > pg_catalog.clock_timestamp()
    for share;
  if not found then
    raise exception 'lease lost' using errcode = 'EO008';
  end if;
end
$function$;

-- Completes the jobs of a batch in its transaction, and raises EO008 unless all of them are still held.
-- It may wait for a renewal. It gives up long before a deadlock with a transaction that cancels several of these jobs.
create or replace function :schema.job_seal_batch(p_xid text, p_retention_ms bigint,
    p_id uuid[], p_token uuid[], p_outcome_version smallint[], p_outcome text[])
  returns void
  language plpgsql
  set lock_timeout to '100ms'
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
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
$function$;

-- Keeps the former key of an effect that gets a new one.
create or replace function :schema.step_keep_key()
  returns trigger
  language plpgsql
as $function$
begin
  new.former_keys := pg_catalog.array_append(old.former_keys, old.provider_key);
  return new;
end
$function$;

-- Removes the facts and the hashes when an erasure empties request_hash. No statement of an erasure names these columns.
create or replace function :schema.step_erase_facts()
  returns trigger
  language plpgsql
as $function$
begin
  new.facts := null;
  new.reference_hash := null;
  new.id_hash := null;
  new.extra_hashes := null;
  return new;
end
$function$;
