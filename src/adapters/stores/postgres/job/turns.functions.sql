-- The turns that the scopes of a kind take.

-- `inTurns` of src/domain/claim/turns.ts: the next p_limit jobs of the kinds and versions at p_places. The caller has
-- locked the control, and p_taken has the line of each running job. r_since is the first rank among the jobs, and r_has_more
-- is that of job_line_up. Without a job, r_last_line is the line up to which it has looked.
create or replace function :schema.job_next_turns(p_name text, p_kind text[], p_version integer[],
    p_places integer[], p_per_scope integer, p_taken bigint[], p_limit integer, p_has_overtaking boolean, p_floor timestamptz,
    p_now timestamptz, out r_ids uuid[], out r_places integer[], out r_lines bigint[], out r_since timestamptz,
    out r_last_line bigint, out r_lined_until timestamptz, out r_has_more boolean)
  returns record
  language plpgsql
  set enable_sort to 'off'
as $function$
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
        select id, due_at from (
          select job.id, job.due_at, job.head_start_ms from :schema.operation job
          where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.lined_at is not null and job.due_at is not null
            and :schema.job_line(job.scope, job.lined_at = job.due_at) = line and pg_catalog.timezone('UTC', job.due_at) between v_from and v_to
            and (job.behind is null
              or (select earlier.lease_until > p_now from :schema.operation earlier where earlier.id = job.behind) is not true)
          order by pg_catalog.timezone('UTC', job.due_at) limit room
        ) lined
        where head_start_ms is null or not p_has_overtaking
        union all
        -- Each running job may have a newer run that waits for it.
        select r_id, r_rank
        from :schema.job_overtaking(p_kind[place], p_version[place], line, room + pg_catalog.cardinality(p_taken), p_floor, p_now)
        where p_has_overtaking and (select earlier.lease_until > p_now from :schema.operation earlier where earlier.id = r_behind) is not true
      ) oldest
    ) head
    where round <= room
    order by round, turn limit p_limit
  ) next;
  if r_ids is not null then
    r_last_line := v_after;
  end if;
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
