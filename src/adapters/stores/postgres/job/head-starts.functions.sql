-- The jobs that overtake others: those with a head start of their own (src/domain/claim/head-starts.ts), and those that have begun,
-- and so need no turn of their scope's rate (src/domain/claim/tenant-rates.ts).

-- The place of a job in its queue, in UTC, because an index cannot depend on the session's time zone.
create or replace function :schema.job_rank(p_due_at timestamptz, p_head_start_ms bigint)
  returns timestamp
  language sql
  immutable parallel safe
as $function$
  select pg_catalog.timezone('UTC', p_due_at) - coalesce(p_head_start_ms, 0) * interval '1 millisecond'
$function$;

-- The part of the index operation_overtaking that has a job. 1: it has a head start. 3: it has begun, and stands in line. 2: both.
-- Only a scope with a rate reads part 3, so its entries slow no other claim.
create or replace function :schema.job_overtakes_by(p_head_start_ms bigint, p_is_back_in_line boolean)
  returns integer
  language sql
  immutable parallel safe
as $function$
  select case when p_is_back_in_line is not true then 1 when p_head_start_ms is not null then 2 else 3 end
$function$;

-- Whether a job has a head start. Null while `migrate` still builds the index, because each search would then read the whole backlog.
create or replace function :schema.job_has_overtaking(p_floor timestamptz)
  returns boolean
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
begin
  return case when (select indisvalid from pg_catalog.pg_index where indexrelid = pg_catalog.to_regclass(':schema.operation_overtaking'))
    then (
      select true from :schema.operation
      where (head_start_ms is not null or fence > 0 and lined_at = due_at) and due_at is not null
        and :schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at) < 3
        and pg_catalog.timezone('UTC', due_at) >= pg_catalog.timezone('UTC', p_floor)
      order by :schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at), kind, kind_version limit 1) is true
  end;
end
$function$;

-- The first due ones in a part of the index, of one line or with line 0 of a kind without turns. r_rank is the due time less the head start.
-- The scan passes the entries of jobs that are due within their head start, without reading their rows.
create or replace function :schema.job_overtaking(p_kind text, p_version integer, p_line bigint, p_part integer,
    p_limit integer, p_floor timestamptz, p_now timestamptz)
  returns table(r_id uuid, r_rank timestamptz, r_behind uuid, r_row tid, r_fence bigint)
  language plpgsql
  stable
  rows 10
as $function$
begin
  return query
  select id, pg_catalog.timezone('UTC', :schema.job_rank(due_at, head_start_ms)), behind, ctid, fence from :schema.operation
  where kind = p_kind and kind_version = p_version and (head_start_ms is not null or fence > 0 and lined_at = due_at) and due_at is not null
    and :schema.job_overtakes_by(head_start_ms, fence > 0 and lined_at = due_at) = p_part
    and :schema.job_line(scope, lined_at is not null) = p_line and :schema.job_rank(due_at, head_start_ms) <= pg_catalog.timezone('UTC', p_now)
    and pg_catalog.timezone('UTC', due_at) between pg_catalog.timezone('UTC', p_floor) and pg_catalog.timezone('UTC', p_now)
  order by :schema.job_rank(due_at, head_start_ms) limit p_limit;
end
$function$;
