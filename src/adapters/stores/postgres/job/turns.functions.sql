-- The turns that the scopes of a kind take.

-- `inTurns` of src/domain/claim/turns.ts, and the rules of tenant-rates.ts: the next p_limit jobs of the kinds and versions at p_places.
-- The caller has locked the control, and p_taken has the line of each running job. r_turn_ms is set for a job that needs a turn of its
-- scope's rate, and r_turn_at is the next such turn that a job waits for. r_since is the first rank among the jobs, and r_has_more is
-- that of job_line_up. Without a job, r_last_line is the line up to which it has looked, and r_is_cut says that further ones follow.
create or replace function :schema.job_next_turns(p_name text, p_kind text[], p_version integer[],
    p_places integer[], p_per_scope integer, p_turn_ms double precision, p_taken bigint[], p_limit integer, p_has_overtaking boolean,
    p_floor timestamptz, p_now timestamptz, out r_ids uuid[], out r_places integer[], out r_lines bigint[],
    out r_turn_ms double precision[], out r_turn_at timestamptz, out r_since timestamptz, out r_last_line bigint,
    out r_lined_until timestamptz, out r_has_more boolean, out r_is_cut boolean)
  returns record
  language plpgsql
  set enable_sort to 'off'
as $function$
declare
  v_after bigint;
  v_next bigint;
  v_has_wrapped boolean;
  -- For thousands of scopes that are held back at once. The next claim goes on from there.
  v_steps_left integer := p_limit + 1000;
  v_own record;
  v_passed record;
  v_room integer;
  v_next_at timestamptz;
  -- For each line with a job to claim: its free places, its rate, and the turns that this rate allows now.
  v_lines bigint[] := '{}';
  v_rooms integer[];
  v_turn_ms double precision[];
  v_turns integer[];
  v_from timestamp := pg_catalog.timezone('UTC', p_floor);
  v_to timestamp := pg_catalog.timezone('UTC', p_now);
begin
  select coalesce(last_line, 0), lined_until into v_after, r_lined_until from :schema.control where part = 'kind' and name = p_name;
  select * into r_lined_until, r_has_more from :schema.job_line_up(p_kind, p_version, p_places, r_lined_until, p_floor, p_now);
  r_last_line := v_after;
  v_has_wrapped := v_after = 0;
  loop
    r_is_cut := v_steps_left = 0;
    exit when r_is_cut;
    v_steps_left := v_steps_left - 1;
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
    continue when v_next is null;
    select pg_catalog.max(held_until) as held_until, coalesce(pg_catalog.max(per_scope), p_per_scope) as per_scope,
      coalesce(pg_catalog.max(turn_ms), p_turn_ms) as turn_ms, pg_catalog.max(turn_at) as turn_at
    into v_own
    from :schema.control where part in ('scope', 'tenant', 'turn') and name = p_name || ' ' || v_next;
    v_room := v_own.per_scope - pg_catalog.cardinality(pg_catalog.array_positions(p_taken, v_next));
    continue when v_room <= 0 or v_own.held_until > p_now;
    v_next_at := v_own.turn_at + v_own.turn_ms * interval '1 millisecond';
    if v_next_at > p_now then
      v_passed := :schema.job_pass_lines(p_name, p_kind, p_version, p_places, p_turn_ms, v_next,
        case when v_has_wrapped then nullif(v_after, 0) end, v_steps_left + 1, p_has_overtaking, v_from, p_now);
      if v_passed.r_count > 0 then
        r_turn_at := least(r_turn_at, greatest(v_passed.r_turn_at, p_now + interval '10 milliseconds'));
        r_last_line := v_passed.r_last_line;
        v_steps_left := v_steps_left + 1 - v_passed.r_count;
        continue;
      end if;
    end if;
    v_lines := v_lines || v_next;
    v_rooms := v_rooms || v_room;
    v_turn_ms := v_turn_ms || v_own.turn_ms;
    v_turns := v_turns || case when v_next_at > p_now then 0 else least(v_room,
      pg_catalog.floor(extract(epoch from least(p_now - v_next_at, interval '40 milliseconds')) * 1000 / v_own.turn_ms) + 1)::integer end;
    exit when pg_catalog.cardinality(v_lines) = p_limit;
  end loop;
  select pg_catalog.array_agg(id), pg_catalog.array_agg(place), pg_catalog.array_agg(line), pg_catalog.array_agg(turn_ms), pg_catalog.min(rank)
  into r_ids, r_places, r_lines, r_turn_ms, r_since
  from (
    select head.*, line, case when is_new then turn_ms end as turn_ms
    from (
      select line, turn, turn_ms, turns, least(p_limit - pg_catalog.cardinality(v_lines) + 1, places) as room,
        turn_ms is not null and p_has_overtaking is not null as seeks_begun
      from unnest(v_lines, v_rooms, v_turn_ms, v_turns) with ordinality as walked (line, places, turn_ms, turns, turn)
    ) free
    cross join lateral (
      select *, pg_catalog.row_number() over (order by rank) as round
      from (
        -- All versions share one line. Otherwise a cancelled job, whose version is negated, would wait for the whole backlog.
        select id, rank, place, is_new, pg_catalog.count(*) filter (where is_new) over (order by rank rows unbounded preceding) as new_jobs
        from pg_catalog.unnest(p_places) place
        cross join lateral (
          select id, due_at as rank, fence = 0 and p_version[place] > 0 as is_new
          from (
            select job.id, job.due_at, job.head_start_ms, job.fence from :schema.operation job
            where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.lined_at is not null and job.due_at is not null
              and :schema.job_line(job.scope, job.lined_at = job.due_at) = line and pg_catalog.timezone('UTC', job.due_at) between v_from and v_to
              and (job.behind is null
                or (select earlier.lease_until > p_now from :schema.operation earlier where earlier.id = job.behind) is not true)
            order by pg_catalog.timezone('UTC', job.due_at) limit room
          ) oldest
          where (head_start_ms is not null and p_has_overtaking or fence > 0 and seeks_begun) is not true
          union all
          select r_id, r_rank, r_fence = 0 and p_version[place] > 0
          from pg_catalog.generate_series(case when p_has_overtaking then 1 else 2 end, case when seeks_begun then 3 else 2 end) part
          -- Each running job may have a newer run that waits for it.
          cross join lateral :schema.job_overtaking(p_kind[place], p_version[place], line, part,
            room + pg_catalog.cardinality(pg_catalog.array_positions(p_taken, line)), p_floor, p_now)
          where (p_has_overtaking or seeks_begun)
            and (select earlier.lease_until > p_now from :schema.operation earlier where earlier.id = r_behind) is not true
        ) first
      ) counted
      where not is_new or new_jobs <= turns
    ) head
    where round <= room
    order by round, turn limit p_limit
  ) next;
  if r_ids is not null then
    r_last_line := v_after;
  end if;
end
$function$;

-- Passes the consecutive lines from p_first up to p_last whose due jobs all wait for a turn of their scope's rate, p_limit at most.
-- It is one statement, because a plan with a slow rate may have thousands of such lines. r_turn_at is their first turn.
create or replace function :schema.job_pass_lines(p_name text, p_kind text[], p_version integer[], p_places integer[],
    p_turn_ms double precision, p_first bigint, p_last bigint, p_limit integer, p_has_overtaking boolean, p_from timestamp,
    p_now timestamptz, out r_count integer, out r_last_line bigint, out r_turn_at timestamptz)
  returns record
  language plpgsql
as $function$
declare
  v_to timestamp := pg_catalog.timezone('UTC', p_now);
  v_parts integer[] := case when p_has_overtaking then array[2, 3] else array[3] end;
begin
  with recursive passed (count, line, turn_at) as (
    select 0, p_first - 1, null::timestamptz
    union all
    select passed.count + 1, next.line, turn.at
    from passed
    cross join lateral (
      select pg_catalog.min(line) as line, pg_catalog.min(line) filter (where needs_no_turn) as open_line
      from pg_catalog.unnest(p_places) place
      cross join lateral (
        select :schema.job_line(scope, lined_at = due_at) as line from :schema.operation
        where kind = p_kind[place] and kind_version = p_version[place] and lined_at is not null and due_at is not null
          and :schema.job_line(scope, lined_at = due_at) > passed.line and pg_catalog.timezone('UTC', due_at) between p_from and v_to
        order by 1 limit 1
      ) first
      cross join lateral (
        select p_version[place] < 0 or p_has_overtaking is not null and (
          select true from :schema.operation
          where kind = p_kind[place] and kind_version = p_version[place] and (head_start_ms is not null or fence > 0 and lined_at = due_at)
            and due_at is not null and :schema.job_line(scope, lined_at is not null) = first.line
            and :schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at) = any(v_parts)
            and :schema.job_rank(due_at, head_start_ms) <= v_to and pg_catalog.timezone('UTC', due_at) between p_from and v_to
          order by :schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at), :schema.job_rank(due_at, head_start_ms)
          limit 1) as needs_no_turn
      ) jobs
    ) next
    cross join lateral (
      select pg_catalog.max(turn_at) + coalesce(pg_catalog.max(turn_ms), p_turn_ms) * interval '1 millisecond' as at
      from :schema.control where part in ('tenant', 'turn') and name = p_name || ' ' || next.line
    ) turn
    where passed.count < p_limit and turn.at > p_now and next.open_line is distinct from next.line and (next.line > p_last) is not true
  )
  select pg_catalog.max(count), pg_catalog.max(line), pg_catalog.min(turn_at) into r_count, r_last_line, r_turn_at from passed;
end
$function$;

-- The line of a scope, which is above 0. Two scopes with the same hash would only share their turns.
-- The index operation_line has it, followed by the due time in UTC. With the plain due time, the planner could take
-- operation_due for the same order, and would read the jobs of all scopes.
create or replace function :schema.job_line(p_scope text, p_is_lined boolean)
  returns bigint
  language sql
  immutable parallel safe
as $function$
  select case when p_is_lined then pg_catalog.hashtextextended(p_scope, 0) & 9223372036854775807 | 1 else 0 end
$function$;

-- Puts due jobs of the kinds and versions at p_places in line: those of line 0, and those that were started without the option.
-- No index has the latter, so it looks among the oldest jobs, and reads every job once that has been due for five seconds.
create or replace function :schema.job_line_up(p_kind text[], p_version integer[],
    p_places integer[], p_lined_until timestamptz, p_floor timestamptz, p_now timestamptz, out r_lined_until timestamptz,
    out r_has_more boolean)
  returns record
  language plpgsql
as $function$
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
$function$;
