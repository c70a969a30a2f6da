-- A worker's claim of due jobs.

-- Claims p_limit due jobs, oldest first with their head starts or in the turns of their scopes, and then up to p_ahead of the following
-- ones without counting the claim (src/domain/claim/prefetch.ts). Looks for the lease of an earlier run only if the job has one.
-- Returns a row for each claimed or parked job, and a last row without a job.
-- It sees only due times from p_floor to p_ceiling. r_entries counts the index entries that the searches for the next one have read.
-- The arguments from p_limited on describe the limits, and p_limit_of has the place in them for each of p_kind. A limit whose
-- name begins with `limit:` is shared (./shares.functions.sql). After the times of all limits, p_every_ms has those of their scopes,
-- which release 0.7.0 does not send.
--
-- A function for the sake of its settings, which also hold in the functions that it calls: plans are made once, and stay right if the
-- table was empty at that time. Each statement has the condition of one index only. `is true` hides the others from the planner.
create or replace function :schema.job_claim(p_kind text[], p_version integer[], p_lease_ms bigint[],
    p_claims_max integer[], p_may_ahead boolean[], p_limit integer, p_ahead integer, p_ahead_bytes_max integer,
    p_spares_last boolean, p_floor timestamptz, p_ceiling timestamptz, p_head_start_ms bigint[] default null::bigint[],
    p_limit_of integer[] default null::integer[], p_limited text[] default null::text[], p_every_ms double precision[] default null::double precision[],
    p_concurrency integer[] default null::integer[], p_per_scope integer[] default null::integer[])
  returns table(r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz,
    r_next_due_at timestamptz, r_has_spared boolean, r_entries bigint, r_turn_at timestamptz, r_limited_since timestamptz)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set jit to 'off'
as $function$
declare
  -- A variable can bound an index scan. A volatile function cannot.
  v_now timestamptz := pg_catalog.clock_timestamp();
  -- Other workers may have locked the oldest jobs.
  v_among integer := p_limit * 8;
  v_taken integer := 0;
  v_candidate record;
  v_claims integer;
  v_has_crashed boolean;
  v_until timestamptz;
  v_checked record;
  v_name text;
  v_entries bigint := 0;
  v_due_at timestamptz;
  v_places integer[];
  v_place integer;
  v_first_at timestamptz;
  v_has_rival boolean;
  v_delay interval;
  v_allowed record;
  v_turns record;
  -- By the place of the limit. v_used counts its claims, and is null if its control stays as it is.
  v_room integer[];
  v_used integer[];
  v_opens_at timestamptz[];
  v_last_line bigint[];
  v_lined_until timestamptz[];
  v_since timestamptz[];
  -- The running jobs that have a limit, and its place.
  v_ids uuid[];
  v_ids_of integer[];
  -- The jobs whose scopes have the next turns, their places in p_kind, their lines, and the rates whose turns they need.
  v_turn_ids uuid[];
  v_turn_places integer[];
  v_turn_lines bigint[];
  v_turn_ms double precision[];
  -- The first jobs with a head start of their own, their places in p_kind, and their ranks.
  v_early_ids uuid[];
  v_early_places integer[];
  v_early_ranks timestamptz[];
  v_early_behind uuid[];
  v_ahead_until timestamptz := v_now;
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(r_job)::text || '_due');
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  -- One statement, because an idle poll pays for each.
  select array(select name from :schema.control where part = 'kind' and paused_until > v_now) as paused,
    :schema.sees_records(), :schema.replan_if_grown(pg_catalog.pg_typeof(r_job)::text::regclass),
    :schema.job_has_overtaking(p_floor) as has_overtaking
  into v_checked;
  r_has_spared := false;
  foreach v_name in array v_checked.paused loop
    p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, v_name, null), 'finish:' || v_name, null);
  end loop;
  if v_checked.has_overtaking then
    select pg_catalog.array_agg(r_id), pg_catalog.array_agg(place), pg_catalog.array_agg(r_rank), pg_catalog.array_agg(r_behind)
    into v_early_ids, v_early_places, v_early_ranks, v_early_behind
    from unnest(p_kind, p_version) with ordinality as sent (kind, version, place)
    cross join lateral :schema.job_overtaking(sent.kind, sent.version, 0, 1, v_among + 1, p_floor, v_now)
    where p_per_scope[p_limit_of[place]] is null;
  end if;
  for v_of in 1 .. coalesce(pg_catalog.cardinality(p_limited), 0) loop
    v_entries := v_entries - pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
    select pg_catalog.min(oldest.due_at), pg_catalog.array_agg(place) filter (where oldest.due_at <= v_now),
      pg_catalog.min(oldest.due_at - p_head_start_ms[place] * interval '1 millisecond') filter (where oldest.due_at <= v_now)
    into v_due_at, v_places, v_first_at
    from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place
    cross join lateral (
      select job.due_at from :schema.operation job
      where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_ceiling
      order by job.due_at limit 1
    ) oldest;
    v_entries := v_entries + pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
    r_limited_since := least(r_limited_since, v_due_at);
    v_room[v_of] := 0;
    v_opens_at[v_of] := v_due_at;
    -- An idle worker locks nothing.
    continue when v_places is null;
    if v_early_ids is not null then
      select least(v_first_at, pg_catalog.min(rank - p_head_start_ms[place] * interval '1 millisecond')) into v_first_at
      from unnest(v_early_places, v_early_ranks) as early (place, rank) where p_limit_of[place] = v_of;
    end if;
    -- With a rival, this is `allowanceAfterRival` of src/domain/claim/limits.ts.
    v_has_rival := pg_catalog.starts_with(p_limited[v_of], 'limit:') and :schema.job_has_rival(p_limited[v_of], p_kind, v_first_at, v_now);
    v_delay := v_has_rival::integer * interval '50 milliseconds';
    v_allowed := :schema.job_allowance(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of] - v_has_rival::integer, v_now - v_delay);
    v_room[v_of] := v_allowed.r_room;
    v_opens_at[v_of] := v_allowed.r_opens_at + v_delay;
    r_turn_at := least(r_turn_at, nullif(v_opens_at[v_of], v_now));
    continue when v_allowed.r_room = 0;
    v_ids := v_ids || v_allowed.r_running;
    v_ids_of := v_ids_of || pg_catalog.array_fill(v_of, array[pg_catalog.cardinality(v_allowed.r_running)]);
    continue when p_per_scope[v_of] is null;
    -- A claim of no job only asks whether a job is due. It needs one candidate for that.
    v_turns := :schema.job_next_turns(p_limited[v_of], p_kind, p_version, v_places, p_per_scope[v_of],
      p_every_ms[pg_catalog.cardinality(p_limited) + v_of], v_allowed.r_lines, greatest(least(p_limit, v_allowed.r_room), 1),
      v_checked.has_overtaking, p_floor, v_now);
    v_used[v_of] := 0;
    v_last_line[v_of] := v_turns.r_last_line;
    v_lined_until[v_of] := v_turns.r_lined_until;
    v_since[v_of] := v_turns.r_since;
    v_turn_ids := v_turn_ids || v_turns.r_ids;
    v_turn_places := v_turn_places || v_turns.r_places;
    v_turn_lines := v_turn_lines || v_turns.r_lines;
    v_turn_ms := v_turn_ms || v_turns.r_turn_ms;
    if v_turns.r_ids is null then
      v_room[v_of] := 0;
      v_opens_at[v_of] := least(v_turns.r_turn_at,
        v_now + case when v_turns.r_has_more then 10 when v_turns.r_is_cut then 100 else 500 end * interval '1 millisecond');
      r_turn_at := least(r_turn_at, v_turns.r_turn_at, case when v_turns.r_has_more then v_opens_at[v_of] end);
    end if;
  end loop;
  for v_candidate in
    select next.*, p_limit_of[place] as limit_of
    from (
      select oldest.*, place, null::bigint as line, null::double precision as turn_ms, null::bigint as turn
      from unnest(p_kind, p_version) with ordinality as sent (kind, version, place)
      cross join lateral (
        select job.id, job.due_at, job.behind from :schema.operation job
        where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and v_now
        order by job.due_at limit v_among
      ) oldest
      where v_room[p_limit_of[place]] is distinct from 0 and p_per_scope[p_limit_of[place]] is null
      union all
      select id, v_since[p_limit_of[place]], null, place, line, turn_ms, turn
      from unnest(v_turn_ids, v_turn_places, v_turn_lines, v_turn_ms) with ordinality as turns (id, place, line, turn_ms, turn)
      where v_turn_ids is not null
      union all
      -- Such a job may also be among the oldest ones. After its claim it is no longer due, so the loop takes it once.
      select id, rank, behind, place, null, null, null
      from unnest(v_early_ids, v_early_ranks, v_early_behind, v_early_places) as early (id, rank, behind, place)
      where v_early_ids is not null
    ) next
    order by coalesce(due_at - p_head_start_ms[place] * interval '1 millisecond', due_at), turn
    -- The backlog of a limited kind must not hide the other kinds.
    limit case when p_limited is null then v_among end
  loop
    exit when v_taken = p_limit;
    continue when v_room[v_candidate.limit_of] = 0;
    if v_candidate.behind is not null then
      continue when (select earlier.lease_until > v_now from :schema.operation earlier where earlier.id = v_candidate.behind);
    end if;
    select job.claims, job.lease_until is not null into v_claims, v_has_crashed
    from :schema.operation job
    where job.id = v_candidate.id and (
      job.state in ('processing', 'unknown') and job.kind = p_kind[v_candidate.place] and job.kind_version = p_version[v_candidate.place]
      and job.due_at <= v_now and (job.lease_until is null or job.lease_until <= v_now)
    ) is true
    for no key update of job skip locked;
    -- The rule of src/domain/claim/suspects.ts.
    if p_spares_last and v_claims > 0 and v_claims < p_claims_max[v_candidate.place]
      and (v_claims = p_claims_max[v_candidate.place] - 1 or (v_has_crashed and v_claims >= 2)) then
      r_has_spared := true;
      -- If the next job took the turn, the claim for this one would never find room.
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := 0;
      end if;
      continue;
    end if;
    -- A locked job uses up the turn of its scope, or it would hold up all others.
    if v_candidate.line is not null then
      v_last_line[v_candidate.limit_of] := v_candidate.line;
    end if;
    continue when v_claims is null;
    v_taken := v_taken + 1;
    r_lease_ms := p_lease_ms[v_candidate.place];
    if v_claims >= p_claims_max[v_candidate.place] then
      update :schema.operation job set state = 'parked', lease_until = null, due_at = null, reason = 'claims', resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      insert into :schema.job_event (operation_id, fence, event, detail) values (r_job.id, r_job.fence, 'parked', 'claims');
    else
      v_until := pg_catalog.clock_timestamp() + r_lease_ms * interval '1 millisecond';
      update :schema.operation job set state = 'processing', token = pg_catalog.gen_random_uuid(), fence = job.fence + 1,
          claims = job.claims + 1, lease_until = v_until, due_at = v_until, resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      -- `lastTurnAfter` of src/domain/claim/tenant-rates.ts.
      if v_candidate.turn_ms is not null then
        insert into :schema.control as known (part, name, scope, turn_at)
        values ('turn', p_limited[v_candidate.limit_of] || ' ' || v_candidate.line, r_job.scope, v_now - interval '40 milliseconds')
        on conflict (part, name) do update
          set turn_at = greatest(known.turn_at + v_candidate.turn_ms * interval '1 millisecond', excluded.turn_at);
      end if;
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := v_room[v_candidate.limit_of] - 1;
        v_used[v_candidate.limit_of] := coalesce(v_used[v_candidate.limit_of], 0) + 1;
        v_ids := v_ids || v_candidate.id;
        v_ids_of := v_ids_of || v_candidate.limit_of;
      end if;
      -- The first claim is not a takeover.
      if r_job.fence > 1 then
        insert into :schema.job_event (operation_id, fence, event) values (r_job.id, r_job.fence, 'takenOver');
      end if;
    end if;
    return next;
  end loop;
  if p_ahead > 0 and v_taken = p_limit then
    -- Prefetched jobs would take every slot before a job with a head start, so they end at its rank.
    if v_checked.has_overtaking then
      select least(v_now, pg_catalog.min(least(r_rank, v_since[p_limit_of[place]]) - coalesce(p_head_start_ms[place], 0) * interval '1 millisecond'))
      into v_ahead_until
      from unnest(p_kind, p_version) with ordinality as sent (kind, version, place)
      left join lateral :schema.job_overtaking(sent.kind, sent.version, 0, 1, 1, p_floor, v_now) on true
      where v_room[p_limit_of[place]] is distinct from 0;
    end if;
    return query
    select *, null::timestamptz, null::boolean, null::bigint, null::timestamptz, null::timestamptz
    from :schema.job_claim_ahead(
      array(select case when v_room[p_limit_of[place]] is distinct from 0 then kind end from unnest(p_kind) with ordinality sent (kind, place)),
      p_version, p_lease_ms, p_may_ahead, p_head_start_ms, p_ahead, p_ahead_bytes_max, p_floor, v_ahead_until);
  end if;
  r_job := null;
  for v_of in 1 .. coalesce(pg_catalog.cardinality(p_limited), 0) loop
    if v_used[v_of] is not null then
      update :schema.control
      set next_at = greatest(next_at, v_now - interval '40 milliseconds') + v_used[v_of] * p_every_ms[v_of] * interval '1 millisecond',
        running = case when coalesce(p_concurrency[v_of], p_per_scope[v_of]) is not null
          then array(select distinct v_ids[place] from pg_catalog.unnest(pg_catalog.array_positions(v_ids_of, v_of)) place) end,
        versions = array(select distinct p_version[place] from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place),
        per_scope = p_per_scope[v_of], last_line = v_last_line[v_of], lined_until = v_lined_until[v_of],
        turn_ms = p_every_ms[v_of], scope_turn_ms = p_every_ms[pg_catalog.cardinality(p_limited) + v_of]
      where part = 'kind' and name = p_limited[v_of]
      returning case when v_used[v_of] > 0 then greatest(next_at, v_now + interval '10 milliseconds') else v_opens_at[v_of] end
      into v_due_at;
      v_opens_at[v_of] := v_due_at;
    end if;
    v_places := pg_catalog.array_positions(p_limit_of, v_of);
    -- The next turn is no reason for a claim before a job is due.
    if v_used[v_of] > 0 then
      select greatest(v_opens_at[v_of], coalesce(pg_catalog.min(waiting.due_at), nullif(p_ceiling, 'infinity'))) into v_due_at
      from pg_catalog.unnest(v_places) place
      cross join lateral (
        select job.due_at from :schema.operation job
        where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_ceiling
        order by job.due_at limit 1
      ) waiting;
      v_opens_at[v_of] := v_due_at;
    end if;
    r_next_due_at := least(r_next_due_at, v_opens_at[v_of]);
    if pg_catalog.starts_with(p_limited[v_of], 'limit:') then
      perform :schema.job_share(p_limited[v_of], p_kind, p_version, p_head_start_ms, v_places,
        p_limit = 0 and p_ahead = 0 or v_taken < p_limit and v_room[v_of] = 0, p_floor, v_now);
    end if;
    foreach v_place in array v_places loop
      p_kind[v_place] := null;
    end loop;
  end loop;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select least(r_next_due_at, pg_catalog.min(waiting.due_at)) into r_next_due_at
  from unnest(p_kind, p_version) as sent (kind, version)
  cross join lateral (
    select job.due_at from :schema.operation job
    where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and p_ceiling
    order by job.due_at limit 1
  ) waiting;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries + v_entries;
  return next;
end
$function$;

-- A session keeps its plans until the next ANALYZE. Those for a nearly empty table scan all of it for each job, and so does the
-- check of a foreign key, which no statement can influence. So a session plans anew after the table has grown sixteenfold.
create or replace function :schema.replan_if_grown(p_table regclass)
  returns void
  language plpgsql
as $function$
declare
  v_name text := 'effectively_once.size_of_' || p_table::oid;
  v_digits text := pg_catalog.length(pg_catalog.to_hex(pg_catalog.pg_relation_size(p_table)));
begin
  if pg_catalog.current_setting(v_name, true) is distinct from v_digits then
    discard plans;
    perform pg_catalog.set_config(v_name, v_digits, false);
  end if;
end
$function$;
