-- 0055_job_turns.sql (postgres)
-- why:        the jobs of one scope could take every worker, and one Retry-After held a kind back for all scopes, unlisted.
-- lock:       ACCESS EXCLUSIVE on operation and control. It is catalog only, except for a check of the few rows of control.
-- compatible: yes, the claims of the previous release take jobs oldest first, and ignore the holds of scopes.

-- The job stands in the line of its scope while this equals due_at. So every write of due_at, in every release, moves it to line 0,
-- where it waits for its time. Null if it was started without limit.perScope.
alter table :schema.operation add column lined_at timestamptz;

alter table :schema.control
  -- The limit that the last claim has brought, and the line in which it ended.
  add column per_scope integer,
  add column last_line bigint,
  -- All jobs that became due before this were put in line.
  add column lined_until timestamptz,
  -- A provider's Retry-After, the job that got it, and the name and status of its call. The hold of a scope has a row of its own,
  -- whose name is the kind, a space and the line.
  add column held_until timestamptz,
  add column held_by uuid,
  add column held_for text,
  drop constraint control_part,
  add constraint control_part check (part in ('kind', 'consumer', 'scope'));

-- A role that may read the state of an operation by a grant on that column needs these for `list`.
do $grants$
declare
  v_role text;
begin
  for v_role in
    select distinct case when granted.grantee = 0 then 'public' else granted.grantee::regrole::text end
    from pg_catalog.pg_attribute, pg_catalog.aclexplode(attacl) granted
    where attrelid = ':schema.operation'::regclass and attname = 'state' and granted.privilege_type = 'SELECT'
  loop
    execute pg_catalog.format('grant select (lined_at) on %s to %s', ':schema.operation'::regclass, v_role);
    execute pg_catalog.format('grant select (running, per_scope, held_until, held_by, held_for) on %s to %s',
      ':schema.control'::regclass, v_role);
  end loop;
end
$grants$;

-- The line of a scope, which is above 0. Two scopes with the same hash would only share their turns.
-- The index operation_line has it, followed by the due time in UTC. With the plain due time, the planner could take
-- operation_due for the same order, and would read the jobs of all scopes.
create function :schema.job_line(p_scope text, p_is_lined boolean)
  returns bigint
  language sql
  immutable parallel safe
as $$
  select case when p_is_lined then pg_catalog.hashtextextended(p_scope, 0) & 9223372036854775807 | 1 else 0 end
$$;

-- Passes the answer of a start on, and gives the job that it has stored its line.
create function :schema.job_keep_line(p_answer text, p_id uuid, p_token uuid, p_has_line boolean)
  returns text
  language plpgsql
as $$
begin
  if p_has_line and p_answer in ('stored', 'started', 'replaced') then
    update :schema.operation set lined_at = case when due_at <= pg_catalog.clock_timestamp() then due_at else '-infinity' end
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$$;

-- Puts due jobs of the kinds and versions at p_places in line: those of line 0, and those that were started without the option.
-- No index has the latter, so it looks among the oldest jobs, and reads every job once that has been due for five seconds.
create function :schema.job_line_up(p_kind text[], p_version integer[], p_places integer[], p_lined_until timestamptz,
    p_floor timestamptz, p_now timestamptz, out r_lined_until timestamptz, out r_has_more boolean)
  language plpgsql
as $$
declare
  v_place integer;
  v_read record;
  v_rows tid[];
begin
  r_lined_until := p_now - interval '5 seconds';
  r_has_more := false;
  foreach v_place in array p_places loop
    v_rows := array(
      select ctid from :schema.operation
      where kind = p_kind[v_place] and kind_version = p_version[v_place] and lined_at is not null and due_at is not null
        and :schema.job_line(scope, lined_at = due_at) = 0
        and pg_catalog.timezone('UTC', due_at) between pg_catalog.timezone('UTC', p_floor) and pg_catalog.timezone('UTC', p_now)
      order by pg_catalog.timezone('UTC', due_at) limit 500);
    select pg_catalog.count(*) >= 200 as is_cut, pg_catalog.max(due_at) as until,
      pg_catalog.array_agg(ctid) filter (where lined_at is null) as unlined
    into v_read
    from (
      select ctid, due_at, lined_at from :schema.operation
      where kind = p_kind[v_place] and kind_version = p_version[v_place]
        and due_at > coalesce(p_lined_until, '-infinity') and due_at <= r_lined_until
      order by due_at fetch first 200 rows with ties
    ) unread;
    r_has_more := r_has_more or v_read.is_cut or pg_catalog.cardinality(v_rows) = 500;
    if v_read.is_cut then
      r_lined_until := v_read.until;
    end if;
    v_rows := v_rows || v_read.unlined || array(
      select ctid from (
        select ctid, lined_at from :schema.operation
        where kind = p_kind[v_place] and kind_version = p_version[v_place] and due_at between p_floor and p_now
        order by due_at limit 10
      ) oldest
      where lined_at is null);
    continue when pg_catalog.cardinality(v_rows) = 0;
    update :schema.operation set lined_at = due_at where ctid = any(array(
      select ctid from :schema.operation where ctid = any(v_rows) and (due_at <= p_now) is true for no key update skip locked));
  end loop;
end
$$;

-- `inTurns` of src/contracts/store/rules/job-turns.ts: the next p_limit jobs of the kinds and versions at p_places. The caller has
-- locked the control, and p_taken has the line of each running job. r_since is the oldest due time among the jobs, and r_has_more
-- is that of job_line_up. Without a job, r_last_line is the line up to which it has looked.
create function :schema.job_turns(p_name text, p_kind text[], p_version integer[], p_places integer[], p_per_scope integer,
    p_taken bigint[], p_limit integer, p_floor timestamptz, p_now timestamptz, out r_ids uuid[], out r_places integer[],
    out r_lines bigint[], out r_since timestamptz, out r_last_line bigint, out r_lined_until timestamptz, out r_has_more boolean)
  language plpgsql
  set enable_sort = off
as $$
declare
  v_after bigint;
  v_next bigint;
  v_has_wrapped boolean;
  v_lines bigint[] := '{}';
  v_from timestamp := pg_catalog.timezone('UTC', p_floor);
  v_to timestamp := pg_catalog.timezone('UTC', p_now);
begin
  select coalesce(last_line, 0), lined_until into v_after, r_lined_until from :schema.control where part = 'kind' and name = p_name;
  select * into r_lined_until, r_has_more from :schema.job_line_up(p_kind, p_version, p_places, r_lined_until, p_floor, p_now);
  r_last_line := v_after;
  v_has_wrapped := v_after = 0;
  -- The bound is for thousands of scopes that are held back at once. The next claim goes on from there.
  for v_step in 1 .. p_limit + 1000 loop
    select pg_catalog.min((
      select :schema.job_line(scope, lined_at = due_at) from :schema.operation
      where kind = p_kind[place] and kind_version = p_version[place] and lined_at is not null and due_at is not null
        and :schema.job_line(scope, lined_at = due_at) > r_last_line and pg_catalog.timezone('UTC', due_at) between v_from and v_to
      order by 1 limit 1))
    into v_next
    from pg_catalog.unnest(p_places) place;
    exit when v_has_wrapped and (v_next is null or v_after > 0 and v_next > v_after);
    v_has_wrapped := v_has_wrapped or v_next is null;
    r_last_line := coalesce(v_next, 0);
    continue when v_next is null or pg_catalog.cardinality(pg_catalog.array_positions(p_taken, v_next)) >= p_per_scope;
    perform from :schema.control where part = 'scope' and name = p_name || ' ' || v_next and held_until > p_now;
    continue when found;
    v_lines := v_lines || v_next;
    exit when pg_catalog.cardinality(v_lines) = p_limit;
  end loop;
  select pg_catalog.array_agg(id), pg_catalog.array_agg(place), pg_catalog.array_agg(line), pg_catalog.min(due_at)
  into r_ids, r_places, r_lines, r_since
  from (
    select head.*, line
    from (
      select line, turn, least(p_limit - pg_catalog.cardinality(v_lines) + 1,
        p_per_scope - pg_catalog.cardinality(pg_catalog.array_positions(p_taken, line))) as room
      from pg_catalog.unnest(v_lines) with ordinality as walked (line, turn)
    ) free
    cross join lateral (
      -- All versions share one line. Otherwise a cancelled job, whose version is negated, would wait for the whole backlog.
      select oldest.*, place, pg_catalog.row_number() over (order by oldest.due_at) as round
      from pg_catalog.unnest(p_places) place
      cross join lateral (
        select job.id, job.due_at from :schema.operation job
        where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.lined_at is not null and job.due_at is not null
          and :schema.job_line(job.scope, job.lined_at = job.due_at) = line and pg_catalog.timezone('UTC', job.due_at) between v_from and v_to
          and (job.behind is null
            or (select earlier.lease_until > p_now from :schema.operation earlier where earlier.id = job.behind) is not true)
        order by pg_catalog.timezone('UTC', job.due_at) limit room
      ) oldest
    ) head
    where round <= room
    order by round, turn limit p_limit
  ) next;
  if r_ids is not null then
    r_last_line := v_after;
  end if;
end
$$;

drop function :schema.job_allowance(text, float8, integer, timestamptz);
drop function :schema.job_use_limit(text, float8, integer, timestamptz, uuid[], integer[]);

-- `allowance` of src/contracts/store/rules/job-limits.ts, with its constants. If there is room, the control is locked.
-- r_opens_at is null while long jobs take all places. r_running has the jobs that take a place, and r_lines their lines.
create function :schema.job_allowance(p_name text, p_every_ms float8, p_concurrency integer, p_now timestamptz,
    out r_room integer, out r_opens_at timestamptz, out r_running uuid[], out r_lines bigint[])
  language plpgsql
as $$
declare
  v_next_at timestamptz;
  v_running uuid[];
begin
  select next_at into v_next_at from :schema.control where part = 'kind' and name = p_name;
  if not found then
    insert into :schema.control (part, name) values ('kind', p_name) on conflict do nothing;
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
$$;

-- Claims up to p_ahead of the oldest jobs without counting the claim (src/contracts/store/rules/job-prefetch.ts).
-- p_kind has null in the place of a kind that may not be claimed now.
create function :schema.job_claim_ahead(p_kind text[], p_version integer[], p_lease_ms bigint[], p_may_ahead boolean[],
    p_head_start_ms bigint[], p_ahead integer, p_bytes_max integer, p_floor timestamptz, p_now timestamptz)
  returns table (r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz)
  language plpgsql
as $$
begin
  return query
  with due as materialized (
    select oldest.*, sent.lease_ms, coalesce(oldest.due_at - p_head_start_ms[place] * interval '1 millisecond', oldest.due_at) as turn
    from unnest(p_kind, p_version, p_lease_ms, p_may_ahead) with ordinality as sent (kind, version, lease_ms, may_ahead, place)
    cross join lateral (
      select job.ctid as row_id, job.due_at,
        sent.may_ahead and job.fence = 0 and job.state = 'processing' and job.behind is null
          and pg_catalog.octet_length(job.payload) <= p_bytes_max
          -- A start with `latest` would often have to wait for the worker.
          and (select false from :schema.job_latest latest where latest.job = job.id limit 1) is null as may_ahead
      from :schema.operation job
      where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and p_now
      -- Other workers may have locked the oldest jobs.
      order by job.due_at limit case when sent.may_ahead then p_ahead * 2 else 1 end
    ) oldest
  ), locked as materialized (
    select free.row_id, next.due_at, next.lease_ms, next.turn
    from (
      select * from due
      -- Later jobs must not overtake one that waits for a free slot.
      where turn < coalesce((select pg_catalog.min(turn) from due where may_ahead is not true), 'infinity')
      order by turn
    ) next
    -- The update does not see a row that has changed since this statement began, and leaves it to the next claim.
    cross join lateral (
      select job.ctid as row_id from :schema.operation job where job.ctid = next.row_id for no key update skip locked
    ) free
    limit p_ahead
  ), taken as (
    update :schema.operation job
    set token = pg_catalog.gen_random_uuid(), fence = 1, resolved = null,
      lease_until = pg_catalog.statement_timestamp() + locked.lease_ms * interval '1 millisecond',
      due_at = pg_catalog.statement_timestamp() + locked.lease_ms * interval '1 millisecond'
    from locked where job.ctid = locked.row_id
    returning job as whole, locked.lease_ms, locked.due_at, locked.turn
  )
  select whole, lease_ms, due_at from taken order by turn;
end
$$;

drop function :schema.job_claim(text[], integer[], bigint[], integer[], boolean[], integer, integer, integer, boolean, timestamptz,
  timestamptz, bigint[], integer[], text[], float8[], integer[]);

-- Claims p_limit due jobs, oldest first or in the turns of their scopes, and then up to p_ahead of the following ones.
-- Returns a row for each claimed or parked job, and a last row without a job.
-- It sees only due times from p_floor to p_ceiling. r_entries counts the index entries that the search for the next one has read.
-- The arguments from p_limited on describe the limits, and p_limit_of has the place in them for each of p_kind.
--
-- A function for the sake of its settings, which also hold in the functions that it calls: plans are made once, and stay right if the
-- table was empty at that time. Each statement has the condition of one index only. `is true` hides the others from the planner.
create function :schema.job_claim(
  p_kind text[], p_version integer[], p_lease_ms bigint[], p_claims_max integer[], p_may_ahead boolean[],
  p_limit integer, p_ahead integer, p_ahead_bytes_max integer, p_spares_last boolean, p_floor timestamptz, p_ceiling timestamptz,
  p_head_start_ms bigint[] default null, p_limit_of integer[] default null,
  p_limited text[] default null, p_every_ms float8[] default null, p_concurrency integer[] default null,
  p_per_scope integer[] default null
) returns table (
  r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz, r_next_due_at timestamptz, r_has_spared boolean,
  r_entries bigint, r_turn_at timestamptz, r_limited_since timestamptz
) language plpgsql volatile
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  -- A variable can bound an index scan. A volatile function cannot.
  v_now timestamptz := pg_catalog.clock_timestamp();
  -- Other workers may have locked the oldest jobs.
  v_among integer := p_limit * 8;
  v_taken integer := 0;
  v_candidate record;
  v_claims integer;
  v_until timestamptz;
  v_checked record;
  v_name text;
  v_due_at timestamptz;
  v_places integer[];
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
  -- The jobs whose scopes have the next turns, their places in p_kind, and their lines.
  v_turn_ids uuid[];
  v_turn_places integer[];
  v_turn_lines bigint[];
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
  for v_of in 1 .. coalesce(pg_catalog.cardinality(p_limited), 0) loop
    select pg_catalog.min(oldest.due_at), pg_catalog.array_agg(place) filter (where oldest.due_at <= v_now) into v_due_at, v_places
    from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place
    cross join lateral (
      select job.due_at from :schema.operation job
      where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_ceiling
      order by job.due_at limit 1
    ) oldest;
    r_limited_since := least(r_limited_since, v_due_at);
    v_room[v_of] := 0;
    v_opens_at[v_of] := v_due_at;
    -- An idle worker locks nothing.
    continue when v_places is null;
    v_allowed := :schema.job_allowance(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of], v_now);
    v_room[v_of] := v_allowed.r_room;
    v_opens_at[v_of] := v_allowed.r_opens_at;
    r_turn_at := least(r_turn_at, nullif(v_allowed.r_opens_at, v_now));
    continue when v_allowed.r_room = 0;
    v_ids := v_ids || v_allowed.r_running;
    v_ids_of := v_ids_of || pg_catalog.array_fill(v_of, array[pg_catalog.cardinality(v_allowed.r_running)]);
    continue when p_per_scope[v_of] is null;
    -- A claim of no job only asks whether a job is due. It needs one candidate for that.
    v_turns := :schema.job_turns(p_limited[v_of], p_kind, p_version, v_places, p_per_scope[v_of], v_allowed.r_lines,
      greatest(least(p_limit, v_allowed.r_room), 1), p_floor, v_now);
    v_used[v_of] := 0;
    v_last_line[v_of] := v_turns.r_last_line;
    v_lined_until[v_of] := v_turns.r_lined_until;
    v_since[v_of] := v_turns.r_since;
    v_turn_ids := v_turn_ids || v_turns.r_ids;
    v_turn_places := v_turn_places || v_turns.r_places;
    v_turn_lines := v_turn_lines || v_turns.r_lines;
    if v_turns.r_ids is null then
      v_room[v_of] := 0;
      v_opens_at[v_of] := v_now + case when v_turns.r_has_more then 10 else 500 end * interval '1 millisecond';
      r_turn_at := least(r_turn_at, case when v_turns.r_has_more then v_opens_at[v_of] end);
    end if;
  end loop;
  for v_candidate in
    select next.*, p_limit_of[place] as limit_of
    from (
      select oldest.*, place, null::bigint as line, null::bigint as turn
      from unnest(p_kind, p_version) with ordinality as sent (kind, version, place)
      cross join lateral (
        select job.id, job.due_at, job.behind from :schema.operation job
        where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and v_now
        order by job.due_at limit v_among
      ) oldest
      where v_room[p_limit_of[place]] is distinct from 0 and p_per_scope[p_limit_of[place]] is null
      union all
      select id, v_since[p_limit_of[place]], null, place, line, turn
      from unnest(v_turn_ids, v_turn_places, v_turn_lines) with ordinality as turns (id, place, line, turn)
      where v_turn_ids is not null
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
    select job.claims into v_claims
    from :schema.operation job
    where job.id = v_candidate.id and (
      job.state in ('processing', 'unknown') and job.kind = p_kind[v_candidate.place] and job.kind_version = p_version[v_candidate.place]
      and job.due_at <= v_now and (job.lease_until is null or job.lease_until <= v_now)
    ) is true
    for no key update of job skip locked;
    if p_spares_last and v_claims > 0 and v_claims = p_claims_max[v_candidate.place] - 1 then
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
    return query
    select *, null::timestamptz, null::boolean, null::bigint, null::timestamptz, null::timestamptz
    from :schema.job_claim_ahead(
      array(select case when v_room[p_limit_of[place]] is distinct from 0 then kind end from unnest(p_kind) with ordinality sent (kind, place)),
      p_version, p_lease_ms, p_may_ahead, p_head_start_ms, p_ahead, p_ahead_bytes_max, p_floor, v_now);
  end if;
  r_job := null;
  for v_of in 1 .. coalesce(pg_catalog.cardinality(p_limited), 0) loop
    if v_used[v_of] is not null then
      update :schema.control
      set next_at = greatest(next_at, v_now - interval '40 milliseconds') + v_used[v_of] * p_every_ms[v_of] * interval '1 millisecond',
        running = case when coalesce(p_concurrency[v_of], p_per_scope[v_of]) is not null
          then array(select distinct v_ids[place] from pg_catalog.unnest(pg_catalog.array_positions(v_ids_of, v_of)) place) end,
        versions = array(select distinct p_version[place] from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place),
        per_scope = p_per_scope[v_of], last_line = v_last_line[v_of], lined_until = v_lined_until[v_of]
      where part = 'kind' and name = p_limited[v_of]
      returning case when v_used[v_of] > 0 then greatest(next_at, v_now + interval '10 milliseconds') else v_opens_at[v_of] end
      into v_due_at;
      v_opens_at[v_of] := v_due_at;
    end if;
    r_next_due_at := least(r_next_due_at, v_opens_at[v_of]);
    p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, p_limited[v_of], null), 'finish:' || p_limited[v_of], null);
  end loop;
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
$$;
